// A thread pool for the kernels. Each Node thread has its own pool and computes one part of each kernel itself.
#include <pthread.h>
#include <sched.h>
#include <stdlib.h>

namespace KERNEL_SET {
namespace {

/** Flushes denormals to zero while in scope. Decaying momentum would otherwise be a hundred times slower. */
class WithoutDenormals {
#if defined(__x86_64__)
  const unsigned before = __builtin_ia32_stmxcsr();
 public:
  WithoutDenormals() { __builtin_ia32_ldmxcsr(before | 0x8040); }
  ~WithoutDenormals() { __builtin_ia32_ldmxcsr(before); }
#elif defined(__aarch64__)
  unsigned long before;
 public:
  WithoutDenormals() {
    asm volatile("mrs %0, fpcr" : "=r"(before));
    asm volatile("msr fpcr, %0" : : "r"(before | 1 << 24));
  }
  ~WithoutDenormals() { asm volatile("msr fpcr, %0" : : "r"(before)); }
#endif
};

/** Number of spins before a thread sleeps, which covers about the time that Node takes between two kernels. */
constexpr int SPINS = 20000;
/** Minimum number of multiplications per thread. */
constexpr long MIN_THREAD_COST = 1 << 21;
/** Scratch memory is aligned to this many bytes, so that no vector in it spans two cache lines. */
constexpr long CACHE_LINE = 64;

inline void pause() {
#if defined(__x86_64__)
  __builtin_ia32_pause();
#elif defined(__aarch64__)
  asm volatile("yield");
#endif
}

struct Pool;

/** A worker thread. Each is woken separately, because a small kernel needs only a few of them. */
struct Worker {
  Pool* pool = nullptr;
  int part = 0;
  pthread_t thread{};
  pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
  pthread_cond_t called = PTHREAD_COND_INITIALIZER;
  /** Incremented on every call. */
  unsigned calls = 0;
  float* scratch = nullptr;
  long size = 0;

  void call() {
    pthread_mutex_lock(&lock);
    __atomic_store_n(&calls, calls + 1, __ATOMIC_RELEASE);
    pthread_cond_signal(&called);
    pthread_mutex_unlock(&lock);
  }

  void awaitCall(unsigned known) {
    for (int i = 0; i < SPINS; i++, pause()) if (__atomic_load_n(&calls, __ATOMIC_ACQUIRE) != known) return;
    pthread_mutex_lock(&lock);
    while (__atomic_load_n(&calls, __ATOMIC_ACQUIRE) == known) pthread_cond_wait(&called, &lock);
    pthread_mutex_unlock(&lock);
  }

  float* scratchOf(long entries) {
    if (entries > size) {
      free(scratch);
      scratch = (float*)aligned_alloc(CACHE_LINE, (sizeof(float) * entries / CACHE_LINE + 1) * CACHE_LINE);
      size = entries;
    }
    return scratch;
  }
};

struct Pool {
  int workers = 0;
  Worker* each = nullptr;
  int working = 0;
  bool isStopped = false;
  /** The current job and its argument. */
  void (*work)(const void* with, Worker*) = nullptr;
  const void* with = nullptr;

  void call(int count) {
    __atomic_store_n(&working, count, __ATOMIC_RELAXED);
    for (int i = 0; i < count; i++) each[i].call();
  }

  void awaitWorkers() {
    for (int i = 0; __atomic_load_n(&working, __ATOMIC_ACQUIRE) > 0; i++) {
      if (i < SPINS) pause();
      else sched_yield();
    }
  }
};

void* runWorker(void* given) {
  Worker* self = (Worker*)given;
  Pool* pool = self->pool;
  const WithoutDenormals mode;
  for (unsigned known = 0;; known++) {
    self->awaitCall(known);
    if (pool->isStopped) return nullptr;
    pool->work(pool->with, self);
    __atomic_sub_fetch(&pool->working, 1, __ATOMIC_RELEASE);
  }
}

/** The calling Node thread's pool. Null in worker threads and during a parallel loop, so that loops do not nest. */
__thread Pool* own = nullptr;

void stopPool(void* given) {
  Pool* pool = (Pool*)given;
  pool->isStopped = true;
  pool->call(pool->workers);
  for (int i = 0; i < pool->workers; i++) {
    pthread_join(pool->each[i].thread, nullptr);
    free(pool->each[i].scratch);
  }
  free(pool->each);
  free(pool);
  own = nullptr;
}

/** Starts `count` worker threads. Returns null if `count` is less than 1 or allocation fails. */
Pool* startPool(int count) {
  if (count < 1) return nullptr;
  Pool* pool = (Pool*)malloc(sizeof(Pool));
  Worker* each = (Worker*)malloc(sizeof(Worker) * count);
  if (!pool || !each) return nullptr;
  *pool = Pool{};
  pool->each = each;
  for (int i = 0; i < count; i++) {
    each[i] = Worker{};
    each[i].pool = pool;
    each[i].part = i + 1;
    if (pthread_create(&each[i].thread, nullptr, runWorker, &each[i]) != 0) break;
    pool->workers++;
  }
  return pool;
}

/** A loop's body without its type, so that each is compiled only once. */
struct Job {
  const void* body;
  void (*call)(const void* body, int from, int to, float* scratch);
  void operator()(int from, int to, float* scratch) const { call(body, from, to, scratch); }
};

__attribute__((noinline)) void runInParts(const Parts& parts, float* scratch, const Job& work) {
  Pool* const pool = own;
  const long steps = (parts.count + parts.step - 1) / parts.step;
  const long worth = (long)parts.count * parts.cost / MIN_THREAD_COST;
  const long most = worth < steps ? worth : steps;
  const int among = !pool ? 1 : most < pool->workers + 1 ? (int)most : pool->workers + 1;
  if (among <= 1) {
    work(0, parts.count, scratch);
    return;
  }
  struct Shared {
    const Parts& parts;
    const Job& work;
    long steps;
    int among;
    void part(int number, float* scratch) const {
      const int from = (int)(steps * number / among) * parts.step, to = (int)(steps * (number + 1) / among) * parts.step;
      work(from, to < parts.count ? to : parts.count, scratch);
    }
  } const shared{parts, work, steps, among};
  pool->with = &shared;
  pool->work = [](const void* with, Worker* self) {
    const Shared& shared = *(const Shared*)with;
    shared.part(self->part, self->scratchOf(shared.parts.scratch));
  };
  own = nullptr;
  pool->call(among - 1);
  shared.part(0, scratch);
  pool->awaitWorkers();
  own = pool;
}

/** The multithreaded version of `inParts`, which is documented in kernels.cc. */
template <typename Work>
void inParts(const Parts& parts, float* scratch, const Work& work) {
  // The copy lets the compiler keep what the body captures in registers.
  runInParts(parts, scratch, {&work, [](const void* body, int from, int to, float* own) { Work(*(const Work*)body)(from, to, own); }});
}

}  // namespace
}  // namespace KERNEL_SET
