/** Maps files into memory. Only the addon can do that, so every caller also has a way that copies. */
import { isNative, run } from './workspace.ts';

const SYSTEM_PAGE_BYTES = 4096;
/** Larger ranges are copied. */
const MAX_MAPPED_BYTES = 2 ** 32 - 1;

/** The place of a mapped buffer, by which another thread can open it. */
export interface Mapping {
  readonly address: number;
  readonly bytes: number;
}

const mappings = new WeakMap<ArrayBufferLike, Mapping>();
const opened = new Map<number, ArrayBuffer>();
const owners = new FinalizationRegistry<Mapping>(({ address, bytes }) => {
  if (isNative()) run('unmap', [], [], address, bytes);
});

/** Maps existing bytes of a file from the start of a page on, until the buffer is collected. Returns null if it cannot. */
export function mapFile(descriptor: number, at: number, bytes: number): ArrayBuffer | null {
  const address = isNative() && bytes <= MAX_MAPPED_BYTES ? run('mapFile', [], [], descriptor, at, bytes) : -1;
  if (address < 0) return null;
  const buffer = bufferAt({ address, bytes });
  owners.register(buffer, { address, bytes });
  return buffer;
}

export function mappingOf(buffer: ArrayBufferLike): Mapping | undefined {
  return mappings.get(buffer);
}

/** Opens the mapping of another thread. That thread has to hold its own buffer for as long as this one is used. */
export function openMapping(mapping: Mapping): ArrayBuffer {
  if (opened.get(mapping.address)?.byteLength !== mapping.bytes) opened.set(mapping.address, bufferAt(mapping));
  return opened.get(mapping.address)!;
}

/** Takes the pages of a mapped view out of this process's resident set. The file keeps their content. */
export function releasePages({ buffer, byteOffset, byteLength }: ArrayBufferView): void {
  const mapping = mappings.get(buffer);
  const before = byteOffset % SYSTEM_PAGE_BYTES;
  if (mapping !== undefined) run('releasePages', [], [], mapping.address + byteOffset - before, before + byteLength);
}

function bufferAt(mapping: Mapping): ArrayBuffer {
  const buffer = run('bufferAt', [], [], mapping.address, mapping.bytes) as unknown as ArrayBuffer;
  mappings.set(buffer, mapping);
  return buffer;
}
