import { bytesOf } from '../../peer/accumulator/region.ts';
import type { VirtualSidecar } from '../../runner/simulator/virtual-sidecar.ts';
import type { BufferStorage } from './buffer-file.ts';

/** Keeps buffers on a simulated machine's disk. Real I/O would let virtual time run on, by another amount each time. */
export function virtualStorage({ machine: { disk, clock } }: VirtualSidecar): BufferStorage {
  return {
    nowMs: () => clock.nowMs(),
    async write(path, tensors) {
      const values = await Promise.all(tensors.map((tensor) => tensor.read()));
      await disk.replace(path, Buffer.concat(values.map(bytesOf)));
    },
    async load(path, tensors) {
      let rest = await disk.read(path, Number.POSITIVE_INFINITY);
      if (rest === null || rest.length === 0) return;
      for (const tensor of tensors) {
        await tensor.write(async (values) => {
          bytesOf(values).set(rest!.subarray(0, values.byteLength));
          rest = rest!.subarray(values.byteLength);
        });
      }
    },
    async remove(path) {
      if (disk.readNow(path, Number.POSITIVE_INFINITY) !== null) await disk.replace(path, new Uint8Array());
    },
  };
}
