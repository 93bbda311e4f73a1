import { regionOf } from '../../peer/accumulator/region.ts';
import type { Collected } from '../../peer/accumulator/vectors/collect-entries.ts';
import { CHUNK_VALUES, requireFiniteWeights } from '../../peer/accumulator/vectors/replica-weights.ts';
import type { RegionName } from '../../protocols/tensors/messages.ts';
import { asBytes } from '../../src/support/bytes.ts';
import type { CreateSpool, Spool } from '../../src/support/spool.ts';
import type { Sidecar } from '../sidecar/sidecar.ts';
import { CHUNK_ENTRIES, entriesIn, entryCountOf } from '../sidecar/syncing/entry-chunks.ts';
import type { RequestOf } from './messages.ts';
import { type ChunkSlots, slotOf } from './transfer-buffer.ts';

/** Serves the requests that move chunks of regions through the slots. */
export class RegionTransfer {
  readonly #sidecar: Sidecar;
  readonly #buffer: ChunkSlots;
  readonly #createSpool: CreateSpool;
  /** The region that is being uploaded. */
  #content: Spool | null = null;

  constructor(sidecar: Sidecar, buffer: ChunkSlots, createSpool: CreateSpool) {
    this.#sidecar = sidecar;
    this.#buffer = buffer;
    this.#createSpool = createSpool;
  }

  async upload({ region, slot, offset, count, stepSize = null, ranks }: RequestOf<'upload'>): Promise<void> {
    const { sync, weights, variates, evaluation, loaded } = this.#sidecar;
    const values = this.read(slot, count);
    if (region === 'weights') await sync.run(sync.upload(values, offset, stepSize));
    else if (region === 'loaded') loaded.upload(values, offset);
    else if (region === 'declined') weights.takeBack(values, offset);
    else if (region === 'variates') variates!.upload(values, offset, ranks!);
    else if (region === 'replica') evaluation.region(region).set(asBytes(values), values.BYTES_PER_ELEMENT * offset);
    else await this.#store(region, values, offset);
  }

  async download({ region, slot, offset, count }: RequestOf<'download'>): Promise<void> {
    const { sync } = this.#sidecar;
    const values = slotOf(this.#buffer, slot, count);
    if (region === 'weights') await sync.run(sync.download({ values, isCorrection: false }, offset));
    else
      for (let at = 0; at < count; at += CHUNK_VALUES)
        this.#fill(values.subarray(at, at + CHUNK_VALUES), region, offset + at);
    this.#buffer.store(values);
  }

  async collect({ from, isEarly }: RequestOf<'collect'>): Promise<Collected> {
    const { sync } = this.#sidecar;
    const collected = await sync.run(sync.collect(entriesIn(slotOf(this.#buffer, 0, CHUNK_VALUES)), from, isEarly));
    for (const at of [0, CHUNK_ENTRIES]) this.#buffer.store(slotOf(this.#buffer, 0, entryCountOf(collected), at));
    return collected;
  }

  read(slot: number, count: number): Float32Array {
    return this.#buffer.load(slotOf(this.#buffer, slot, count));
  }

  async #store(region: RegionName, values: Float32Array, offset: number): Promise<void> {
    const { tensors, weights } = this.#sidecar;
    const layout = tensors.layouts[region];
    if (region === 'start') requireFiniteWeights(layout, values, offset);
    if (offset === 0) this.#content = this.#createSpool();
    this.#content!.set(asBytes(values), values.BYTES_PER_ELEMENT * offset);
    if (offset + values.length === layout.size) tensors.regions[region] = await regionOf(this.#content!, weights.pool);
  }

  #fill(into: Float32Array, region: Exclude<RequestOf<'download'>['region'], 'weights'>, offset: number): void {
    const { weights, probe, variates, tensors, evaluation } = this.#sidecar;
    if (region === 'current') weights.readHandedOut(into, offset);
    else if (region === 'probe') into.set(weights.startPlus(probe!.change, offset, into.length));
    else if (region === 'shared') into.set(weights.final(offset, into.length));
    else if (region === 'variates') into.set(variates!.correction.subarray(offset, offset + into.length));
    else {
      const isShared = region === 'constants' || region === 'buffers';
      const content = isShared ? tensors.regions[region]!.content : evaluation.region(region);
      content.readInto(asBytes(into), into.BYTES_PER_ELEMENT * offset);
    }
  }
}
