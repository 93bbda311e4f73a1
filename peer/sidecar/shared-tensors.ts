import type { Network } from '../../protocols/network.ts';
import type { DescribedTensor, Description, RegionName, Standing } from '../../protocols/tensors/messages.ts';
import { fetchDescription, fetchRegion } from '../../protocols/tensors/tensor-fetch.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { concatenate, type Placed, type TensorLayout } from '../../src/sum/tensor-layout.ts';
import type { Clock } from '../../src/support/clock.ts';
import { type CreateSpool, PIECE_BYTES } from '../../src/support/spool.ts';
import { type ModelLayout, type ModelTensor, shapeText } from './model-layout.ts';
import { type Region, RegionWriter } from './region.ts';

const WORD_BYTES = 4;
/** Probes that differ by less than this fraction are taken for the same values in different precisions. */
const PROBE_TOLERANCE = 0.02;
/** Magnitudes below this may have been flushed to zero or rounded coarsely in float16. */
const PROBE_FLOOR = 1e-4;

/** Another holder of the model's tensors: a peer, or this peer's state folder. */
export interface TensorHolder {
  readonly regions: Description['regions'];
  /** Returns a region whose digest is not null. */
  fetch(region: RegionName): Promise<Region>;
}

/** Returns a connected peer as a holder of tensors. Throws the errors of `fetchDescription`. */
export async function remoteHolder(
  components: { readonly network: Network; readonly clock: Clock; readonly createSpool: CreateSpool },
  source: PeerName,
): Promise<TensorHolder & Description & { readonly name: PeerName }> {
  const description = await fetchDescription(components, source);
  const fetch = async (region: RegionName) => {
    const { tensors, digest } = description.regions[region];
    const content = components.createSpool();
    const bytes = WORD_BYTES * concatenate(tensors).size;
    await fetchRegion(components, { source, region, digest: digest!, bytes, into: content });
    return { content, digest: digest! };
  };
  return { ...description, name: source, fetch };
}

/** The tensors that peers copy from each other instead of adding up: the initial weights, constants and buffers. */
export class SharedTensors {
  /** A region is missing until the client has uploaded it. */
  readonly regions: Partial<Record<RegionName, Region>> = {};
  readonly layouts: Readonly<Record<RegionName, TensorLayout<ModelTensor>>>;
  standing: Standing;
  /** Whether the constants were changed, so that the client must download them. */
  hasNewConstants = false;
  readonly #createSpool: CreateSpool;
  /** The probes of constants that were replaced. */
  readonly #probes = new Map<string, readonly number[]>();

  constructor({ trainable, constants, buffers }: ModelLayout, createSpool: CreateSpool) {
    this.layouts = { start: trainable, constants, buffers };
    this.#createSpool = createSpool;
    this.standing = trainable.tensors.every(({ precision }) => precision === 'float32') ? 'fresh' : 'rounded';
  }

  describe(): Description['regions'] {
    const regionOf = (region: RegionName) => ({
      tensors: this.layouts[region].tensors.map(({ name, shape, probe }) => ({
        name,
        shape,
        probe: region === 'constants' ? (this.#probes.get(name) ?? probe) : [],
      })),
      digest: this.regions[region]?.digest ?? null,
    });
    return { start: regionOf('start'), constants: regionOf('constants'), buffers: regionOf('buffers') };
  }

  /**
   * Takes the initial weights of `holder`, and those of its constants that differ by more than rounding or pruning.
   * Returns the names of the constants that differ but are too large to copy.
   */
  async adoptStart(holder: TensorHolder): Promise<readonly string[]> {
    if (holder.regions.start.digest !== this.regions.start!.digest) this.regions.start = await holder.fetch('start');
    const differing = this.#counterparts('constants', holder).filter(
      ({ ours, theirs }) => !areAlike(this.#probes.get(ours.name) ?? ours.probe, theirs.probe),
    );
    if (differing.length === 0) return [];
    if (holder.regions.constants.digest === null || this.regions.constants === undefined) {
      return differing.map(({ ours }) => ours.name);
    }
    this.#replace('constants', differing, await holder.fetch('constants'));
    for (const { theirs } of differing) this.#probes.set(theirs.name, theirs.probe);
    this.hasNewConstants = true;
    return [];
  }

  /** Takes all buffers of `holder` that this peer has too. */
  async adoptBuffers(holder: TensorHolder): Promise<void> {
    const { digest } = holder.regions.buffers;
    if (digest === null || digest === this.regions.buffers?.digest) return;
    const shared = this.#counterparts('buffers', holder);
    if (shared.length > 0) this.#replace('buffers', shared, await holder.fetch('buffers'));
  }

  /** Pairs this peer's tensors with those of `holder` that have the same name and shape. */
  #counterparts(region: RegionName, holder: TensorHolder): Counterpart[] {
    const byName = new Map(concatenate(holder.regions[region].tensors).tensors.map((each) => [each.name, each]));
    return this.layouts[region].tensors.flatMap((ours) => {
      const theirs = byName.get(ours.name);
      return theirs !== undefined && shapeText(theirs.shape) === shapeText(ours.shape) ? [{ ours, theirs }] : [];
    });
  }

  /** Rebuilds a region with some of its tensors taken from `source`. */
  #replace(region: RegionName, replaced: readonly Counterpart[], source: Region): void {
    const offsets = new Map(replaced.map(({ ours, theirs }) => [ours.name, theirs.offset]));
    const writer = new RegionWriter(this.#createSpool());
    for (const { name, offset, size } of this.layouts[region].tensors) {
      const { content } = offsets.has(name) ? source : this.regions[region]!;
      const from = WORD_BYTES * (offsets.get(name) ?? offset);
      const to = from + WORD_BYTES * size;
      for (let at = from; at < to; at += PIECE_BYTES)
        writer.append(content.subarray(at, Math.min(to, at + PIECE_BYTES)));
    }
    this.regions[region] = writer.finish();
  }
}

interface Counterpart {
  readonly ours: Placed<ModelTensor>;
  readonly theirs: Placed<DescribedTensor>;
}

/** Compares two probes. A zero matches anything, because the entry may have been pruned. */
function areAlike(ours: readonly number[], theirs: readonly number[]): boolean {
  return ours.every((value, index) => {
    const other = theirs[index] ?? 0;
    if (value === 0 || other === 0) return true;
    return Math.abs(value - other) <= PROBE_TOLERANCE * Math.max(Math.abs(value), Math.abs(other), PROBE_FLOOR);
  });
}
