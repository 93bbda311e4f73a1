// System calls for memory. Only the addon has them. mapped-memory.ts and workspace.ts document them.
enum { PAGE = 4096, MMAP = 9, MUNMAP = 11, MADVISE = 28 };
enum { PROT_READ = 1, PROT_WRITE = 2, MAP_SHARED = 1, MADV_DONTNEED = 4, MADV_HUGEPAGE = 14 };

static long systemCall(long call, long a, long b, long c, long d, long e, long f) {
  register long r10 __asm__("r10") = d, r8 __asm__("r8") = e, r9 __asm__("r9") = f;
  __asm__ volatile("syscall" : "+a"(call) : "D"(a), "S"(b), "d"(c), "r"(r10), "r"(r8), "r"(r9) : "rcx", "r11", "memory");
  return call;
}

// Asks for transparent huge pages, as NumPy does. They save most page faults and TLB misses. A refusal does no harm.
static void adviseHugePages(char* data, int64_t bytes) {
  const long first = ((long)data + PAGE - 1) & -PAGE, end = (long)(data + bytes) & -PAGE;
  if (end > first) systemCall(MADVISE, first, end - first, MADV_HUGEPAGE, 0, 0, 0);
}

// Returns the address, or a negative error number.
static long mapFile(int descriptor, int64_t at, int64_t bytes) {
  return systemCall(MMAP, 0, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, at);
}

static void unmap(long address, int64_t bytes) { systemCall(MUNMAP, address, bytes, 0, 0, 0, 0); }

static void releasePages(long address, int64_t bytes) { systemCall(MADVISE, address, bytes, MADV_DONTNEED, 0, 0, 0); }
