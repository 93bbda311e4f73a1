import { deserialize, serialize } from 'node:v8';
import type { BufferStorage } from '../client/buffer-file.ts';
import type { VirtualSidecar } from './virtual-sidecar.ts';

type Entry = [name: string, shape: readonly number[], values: Float32Array];

/** Keeps buffers on a simulated machine's disk. Real I/O would let virtual time run on, by another amount each time. */
export function virtualStorage({ machine: { disk, clock } }: VirtualSidecar): BufferStorage {
  return {
    nowMs: () => clock.nowMs(),
    async write(path, tensors) {
      const entries = tensors.map(async (each): Promise<Entry> => [each.name, each.shape, await each.read()]);
      await disk.replace(path, serialize(await Promise.all(entries)));
    },
    async read(path) {
      const bytes = disk.readNow(path, Number.POSITIVE_INFINITY);
      const entries: Entry[] = bytes === null || bytes.length === 0 ? [] : deserialize(bytes);
      return entries.map(([name, shape, values]) => ({ name, shape, read: async () => values.slice() }));
    },
    async remove(path) {
      if (disk.readNow(path, Number.POSITIVE_INFINITY) !== null) await disk.replace(path, new Uint8Array());
    },
  };
}
