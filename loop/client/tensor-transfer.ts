import type { Range } from '../../src/sum/delta.ts';
import type { Request, Responses } from '../process/messages.ts';
import { type ChunkSlots, slotOf } from '../process/transfer-buffer.ts';
import { type LoopTensor, sizeOf } from './loop-tensors.ts';
import type { SidecarLink } from './sidecar-client.ts';
import type { Values } from './variable-values.ts';

type RegionOf<Op> = Extract<Request, { op: Op; region: string }>['region'];

/** Copies lists of tensors to and from a sidecar, in chunks. Several chunks are in flight, so both processes work. */
export class TensorTransfer {
  readonly #client: SidecarLink;
  readonly #buffer: ChunkSlots;
  readonly #slots: number;
  readonly #chunkValues: number;
  readonly #chunkEntries: number;

  constructor(client: SidecarLink, buffer: ChunkSlots, { slots, chunkValues, chunkEntries }: Responses['open']) {
    this.#client = client;
    this.#buffer = buffer;
    this.#slots = slots;
    this.#chunkValues = chunkValues;
    this.#chunkEntries = chunkEntries;
  }

  /** @param ranks Those of the order that `variates` answers. */
  async upload(
    region: RegionOf<'upload'>,
    tensors: readonly Values[],
    first = 0,
    ranks?: readonly number[],
  ): Promise<void> {
    const total = totalSize(tensors);
    const inFlight: Promise<unknown>[] = [];
    let position = 0;
    for (const tensor of tensors) {
      const values = await tensor.read();
      for (let done = 0; done < values.length;) {
        const { slot, offset, count } = this.#chunkAt(position, total);
        if (position === offset) await inFlight[slot];
        const piece = values.subarray(done, done + offset + count - position);
        slotOf(this.#buffer, slot, count).set(piece, position - offset);
        done += piece.length;
        position += piece.length;
        if (position < offset + count) continue;
        this.#buffer.store(slotOf(this.#buffer, slot, count));
        inFlight[slot] = this.#send({
          op: 'upload',
          region,
          slot,
          offset: first + offset,
          count,
          ranks: ranks?.slice(),
        });
      }
    }
    await Promise.all(inFlight);
  }

  async download(region: RegionOf<'download'>, tensors: readonly Values[], first = 0): Promise<void> {
    const total = totalSize(tensors);
    const inFlight: Promise<unknown>[] = [];
    const prefetch = (position: number) => {
      const chunk = this.#chunkAt(position, total);
      if (position < total)
        inFlight[chunk.slot] = this.#send({ op: 'download', region, ...chunk, offset: first + chunk.offset });
    };
    for (let slot = 0; slot < this.#slots; slot++) prefetch(slot * this.#chunkValues);
    let position = 0;
    for (const tensor of tensors) {
      await tensor.write(async (values) => {
        for (let done = 0; done < values.length;) {
          const { slot, offset, count } = this.#chunkAt(position, total);
          await inFlight[slot];
          const piece = values.subarray(done, done + offset + count - position);
          piece.set(this.#read(slot, piece.length, position - offset));
          done += piece.length;
          position += piece.length;
          if (position === offset + count) prefetch(offset + this.#slots * this.#chunkValues);
        }
      });
    }
  }

  /** Collects the received updates, and syncs one partition. `commit` ends the upload. */
  async stream<T>(tensors: readonly LoopTensor[], partition: Range, commit: () => Promise<T>): Promise<T> {
    await this.collect(tensors);
    const views: Values[] = [];
    let offset = 0;
    for (const tensor of tensors) {
      const [low, high] = [Math.max(0, partition.low - offset), Math.min(sizeOf(tensor), partition.high - offset)];
      offset += sizeOf(tensor);
      if (low < high) views.push(tensor.part({ low, high }));
    }
    await this.upload('weights', views, partition.low);
    const response = await commit();
    await this.download('weights', views, partition.low);
    return response;
  }

  /** Adds the received updates to the trainable tensors. */
  async collect(tensors: readonly LoopTensor[]): Promise<void> {
    for (let from: number | null = 0; from !== null;) {
      const response: Responses['collect'] = await this.#client.request({
        op: 'collect',
        stage: null,
        from,
        isEarly: false,
      });
      let at = 0;
      for (const { tensor: index, count } of response.pieces) {
        const [words, changes] = [this.#read(0, count, at), this.#read(0, count, this.#chunkEntries + at)];
        tensors[index]!.addEntries(new Int32Array(words.buffer, words.byteOffset, count), changes);
        at += count;
      }
      from = response.next;
    }
  }

  close(): void {
    this.#buffer.close();
  }

  #read(slot: number, count: number, at: number): Float32Array {
    return this.#buffer.load(slotOf(this.#buffer, slot, count, at));
  }

  /** Returns the chunk that contains a position. */
  #chunkAt(position: number, total: number): { slot: number; offset: number; count: number } {
    const index = Math.floor(position / this.#chunkValues);
    const offset = index * this.#chunkValues;
    return { slot: index % this.#slots, offset, count: Math.min(this.#chunkValues, total - offset) };
  }

  #send(request: Request): Promise<unknown> {
    const response = this.#client.request(request);
    // An error rejects every chunk in flight, but only the first of them is awaited.
    response.catch(() => {});
    return response;
  }
}

function totalSize(tensors: readonly Values[]): number {
  return tensors.reduce((total, tensor) => total + sizeOf(tensor), 0);
}
