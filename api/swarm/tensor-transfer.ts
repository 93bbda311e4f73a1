import type { Request, Responses } from '../../runner/sidecar/messages.ts';
import type { ChunkSlots } from '../../runner/sidecar/transfer-buffer.ts';
import { type LoopTensor, sizeOf } from './loop-tensors.ts';
import type { SidecarLink } from './sidecar-client.ts';

type RegionOf<Op> = Extract<Request, { op: Op; region: string }>['region'];

/** Copies lists of tensors to and from a sidecar, in chunks. Several chunks are in flight, so both processes work. */
export class TensorTransfer {
  readonly #client: SidecarLink;
  readonly #buffer: ChunkSlots;
  readonly #slots: number;
  readonly #chunkValues: number;

  constructor(client: SidecarLink, buffer: ChunkSlots, { slots, chunkValues }: Responses['open']) {
    this.#client = client;
    this.#buffer = buffer;
    this.#slots = slots;
    this.#chunkValues = chunkValues;
  }

  async upload(region: RegionOf<'upload'>, tensors: readonly LoopTensor[]): Promise<void> {
    const total = totalSize(tensors);
    const inFlight: Promise<unknown>[] = [];
    let position = 0;
    for (const tensor of tensors) {
      const values = await tensor.read();
      for (let done = 0; done < values.length; ) {
        const { slot, offset, count } = this.#chunkAt(position, total);
        if (position === offset) await inFlight[slot];
        const piece = values.subarray(done, done + offset + count - position);
        this.#buffer.write(slot, piece, position - offset);
        done += piece.length;
        position += piece.length;
        if (position === offset + count) inFlight[slot] = this.#send({ op: 'upload', region, slot, offset, count });
      }
    }
    await Promise.all(inFlight);
  }

  async download(region: RegionOf<'download'>, tensors: readonly LoopTensor[]): Promise<void> {
    const total = totalSize(tensors);
    const inFlight: Promise<unknown>[] = [];
    const prefetch = (position: number) => {
      const chunk = this.#chunkAt(position, total);
      if (position < total) inFlight[chunk.slot] = this.#send({ op: 'download', region, ...chunk });
    };
    for (let slot = 0; slot < this.#slots; slot++) prefetch(slot * this.#chunkValues);
    let position = 0;
    for (const tensor of tensors) {
      await tensor.write(async (values) => {
        for (let done = 0; done < values.length; ) {
          const { slot, offset, count } = this.#chunkAt(position, total);
          await inFlight[slot];
          const piece = values.subarray(done, done + offset + count - position);
          this.#buffer.read(slot, piece, position - offset);
          done += piece.length;
          position += piece.length;
          if (position === offset + count) prefetch(offset + this.#slots * this.#chunkValues);
        }
      });
    }
  }

  /** Uploads the trainable tensors and downloads their next values, in one pass. */
  async exchange(tensors: readonly LoopTensor[]): Promise<void> {
    let position = 0;
    for (const tensor of tensors) {
      const current = await tensor.read();
      await tensor.write(async (next) => {
        const inFlight: Promise<void>[] = [];
        for (let at = 0, index = 0; at < current.length; at += this.#chunkValues, index++) {
          const slot = index % this.#slots;
          const piece = next.subarray(at, at + this.#chunkValues);
          await inFlight[slot];
          this.#buffer.write(slot, current.subarray(at, at + piece.length));
          const chunk = { slot, offset: position + at, count: piece.length };
          const response = this.#client.request({ op: 'exchange', region: 'weights', ...chunk });
          inFlight[slot] = handled(response.then(() => this.#buffer.read(slot, piece)));
        }
        await Promise.all(inFlight);
      });
      position += current.length;
    }
  }

  close(): void {
    this.#buffer.close();
  }

  /** Returns the chunk that contains a position. */
  #chunkAt(position: number, total: number): { slot: number; offset: number; count: number } {
    const index = Math.floor(position / this.#chunkValues);
    const offset = index * this.#chunkValues;
    return { slot: index % this.#slots, offset, count: Math.min(this.#chunkValues, total - offset) };
  }

  #send(request: Request): Promise<unknown> {
    return handled(this.#client.request(request));
  }
}

/** An error rejects every chunk in flight, but only the first of them is awaited. */
function handled<T>(response: Promise<T>): Promise<T> {
  response.catch(() => {});
  return response;
}

function totalSize(tensors: readonly LoopTensor[]): number {
  return tensors.reduce((total, tensor) => total + sizeOf(tensor), 0);
}
