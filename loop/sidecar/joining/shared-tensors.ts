import { createHash } from 'node:crypto';
import { type Region, RegionWriter } from '../../../peer/accumulator/region.ts';
import type { SwarmNode } from '../../../peer/engine/swarm-node.ts';
import type { NetworkAndClock } from '../../../protocols/network.ts';
import type { BestScore, FinalDigests } from '../../../protocols/status/messages.ts';
import type {
  DescribedTensor,
  Description,
  Precedence,
  RegionDescription,
  RegionName,
  Replica,
} from '../../../protocols/tensors/messages.ts';
import { fetchDescription, fetchRegion } from '../../../protocols/tensors/tensor-fetch.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import { concatenate, type Placed, type TensorLayout } from '../../../src/sum/tensor-layout.ts';
import { asBytes } from '../../../src/support/bytes.ts';
import { configError } from '../../../src/support/errors.ts';
import { MemorySpool } from '../../../src/support/memory-spool.ts';
import { type CreateSpool, piecesOf, sectionOf } from '../../../src/support/spool.ts';
import { type ModelLayout, type ModelTensor, shapeText, sortedByName } from '../model-layout.ts';
import { poolStatistics } from './pooled-statistics.ts';

const WORD_BYTES = 4;
/** Probes that differ by less than this fraction are taken for the same values in different precisions. */
const PROBE_TOLERANCE = 0.02;
/** Magnitudes below this may have been flushed to zero or rounded coarsely in float16. */
const PROBE_FLOOR = 1e-4;
/** Two frameworks may round the same LoRA scale differently. */
const SCALE_TOLERANCE = 1e-4;

/** Another holder of the model's tensors: a peer, or this peer's state folder. */
export interface TensorHolder {
  readonly regions: Description['regions'];
  /** Returns a region whose digest is not null. */
  fetch(region: RegionName): Promise<Region>;
}

export interface RemoteHolderComponents extends NetworkAndClock {
  readonly node: Pick<SwarmNode, 'members' | 'reporter'>;
  readonly createSpool: CreateSpool;
}

/** Returns a connected peer as a holder of tensors. Throws the errors of `fetchDescription`. */
export async function remoteHolder(
  components: RemoteHolderComponents,
  source: PeerName,
): Promise<TensorHolder & Description & { readonly name: PeerName }> {
  const description = await fetchDescription(components, source);
  const fetch = async (region: RegionName) => {
    const { tensors, digest } = description.regions[region];
    const content = components.createSpool();
    const bytes = WORD_BYTES * concatenate(tensors).size;
    const { members, reporter } = components.node;
    const transfer = { direction: 'download', content: region, member: members.get(source)! } as const;
    const onProgress = (received: number) => reporter.transferred(transfer, received, bytes);
    await fetchRegion(components, { source, region, digest: digest!, bytes, into: content, onProgress });
    return { content, digest: digest! };
  };
  return { ...description, name: source, fetch };
}

/** The best checkpoint of a loop that wants all peers to end with the best one of any. */
export interface BestModel extends BestScore {
  /** False if it is the latest replica, for which the final model then stands in. */
  readonly hasWeights: boolean;
}

/** The tensors that peers copy from each other instead of adding up: the initial weights, constants and buffers. */
export class SharedTensors {
  /** A region is missing until the client has uploaded it. */
  readonly regions: Partial<Record<RegionName, Region>> = {};
  /** The layout of `buffers` changes at the end: first to what this peer offers, and then to what it has copied. */
  readonly layouts: Record<RegionName, TensorLayout<ModelTensor>>;
  precedence: Precedence;
  /** Set before joining, if this peer compresses its replica. */
  replica: Replica | undefined;
  /** Whether the constants were replaced, so that the client must download them. */
  hasNewConstants = false;
  /** Set by `offer`. */
  best: BestModel | null = null;
  #hasNewBuffers = false;
  /** Whether the weights that this peer has offered are the ones to end with. */
  #keepsOffer = false;
  /** The tensors that differ from those of the swarm and are too large to copy. */
  differing: readonly string[] = [];
  readonly #smallBuffers: ModelLayout['smallBuffers'];
  readonly #createSpool: CreateSpool;
  /** The probes of constants that were replaced. */
  readonly #probes = new Map<string, readonly number[]>();
  /** At the end: all tensors that a peer may offer, and those that are offered only because they have changed. */
  #offerable: TensorLayout<ModelTensor> = concatenate([]);
  #changed: readonly ModelTensor[] = [];

  constructor({ trainable, constants, buffers, smallBuffers }: ModelLayout, createSpool: CreateSpool) {
    this.layouts = { start: trainable, constants, buffers };
    this.#smallBuffers = smallBuffers;
    this.#createSpool = createSpool;
    this.precedence = trainable.tensors.every(({ precision }) => precision === 'float32') ? 'fresh' : 'rounded';
  }

  describe(): Description['regions'] {
    const regionOf = (region: RegionName) => ({
      tensors: this.layouts[region].tensors.map(({ name, shape, precision, probe, tolerance, scale, statistic }) => ({
        name,
        shape,
        probe:
          region === 'constants' || precision === 'integer'
            ? (this.#probes.get(name) ?? probe)
            : region === 'start' && scale !== undefined
              ? [scale]
              : statistic === undefined
                ? []
                : [statistic.samples],
        ...(region === 'constants' && tolerance !== undefined && { tolerance }),
      })),
      digest: this.regions[region]?.digest ?? null,
    });
    return { start: regionOf('start'), constants: regionOf('constants'), buffers: regionOf('buffers') };
  }

  /**
   * Takes the initial weights of `holder`, and those of its constants that differ by more than rounding or pruning.
   * Returns the names of the tensors that differ but are too large to copy. Throws CONFIG_INVALID if a LoRA scale or a
   * quantized base model differs.
   *
   * @param owner What messages call the holder.
   */
  async adoptStart(holder: TensorHolder, owner: string): Promise<readonly string[]> {
    requireSameScales(counterparts(this.layouts.start, holder.regions.start), owner);
    if (holder.regions.start.digest !== this.regions.start!.digest) this.regions.start = await holder.fetch('start');
    const integers = counterparts(this.layouts.buffers, holder.regions.buffers).filter(
      ({ ours, theirs }) => ours.precision === 'integer' && theirs.probe.some((checksum) => checksum !== ours.probe[0]),
    );
    const uncopied = [...(await this.#adoptConstants(holder)), ...integers];
    const differing = uncopied.map(({ ours }) => ours.name).filter((name) => !this.#smallBuffers.has(name));
    const constants = [...this.layouts.constants.tensors, ...holder.regions.constants.tensors];
    if (differing.length > 0 && constants.some(({ tolerance }) => tolerance !== undefined)) {
      const problem = `${differing[0]} differs from that of ${owner}, and a quantized base model cannot be copied`;
      const hint = 'load the same base model on every peer, and seed any frozen layers that the script adds';
      throw configError('model', problem, hint);
    }
    return differing;
  }

  /** Whether the constants hold statistics that the peers pool when they start. */
  get hasStatistics(): boolean {
    const { tensors } = this.layouts.constants;
    return this.regions.constants !== undefined && tensors.some(({ statistic }) => statistic !== undefined);
  }

  /** Replaces the statistics of this peer's data with those of its own and the holders' data together. */
  async poolStatistics(holders: readonly TensorHolder[]): Promise<void> {
    const own = this.regions.constants!;
    const others = holders.filter(({ regions }) => regions.constants.digest !== null);
    if (others.every(({ regions }) => regions.constants.digest === own.digest)) return;
    const sites = [{ regions: this.describe(), constants: own }];
    for (const holder of others) sites.push({ regions: holder.regions, constants: await holder.fetch('constants') });
    const { tensors } = this.layouts.constants;
    const pooled = poolStatistics(tensors, sites);
    const parts = tensors.map((tensor) => {
      const values = pooled.get(tensor.name);
      if (values === undefined) return { source: own, ...tensor };
      const { length } = tensor.probe;
      this.#probes.set(
        tensor.name,
        tensor.probe.map((_, k) => values[Math.floor((k * values.length) / length)]!),
      );
      const writer = new RegionWriter(new MemorySpool());
      writer.append(asBytes(values));
      return { source: writer.finish(), offset: 0, size: tensor.size };
    });
    this.regions.constants = this.#assemble(parts);
    this.hasNewConstants = true;
  }

  /**
   * Chooses the tensors that this peer offers at the end, and returns their layout for the upload.
   *
   * @param tensors The buffers and frozen tensors that the model has now.
   * @param changed The names of those that are new or have changed since the peer joined.
   * @param best If it has weights, the trainable tensors are offered too.
   */
  offer(
    tensors: readonly ModelTensor[],
    changed: ReadonlySet<string>,
    best: BestModel | null,
  ): TensorLayout<ModelTensor> {
    const sorted = sortedByName(tensors);
    const isSmall = ({ name, shape }: ModelTensor) => {
      const atStart = this.#smallBuffers.get(name);
      return atStart !== undefined && shapeText(atStart.shape) === shapeText(shape);
    };
    const trainable = this.layouts.start.tensors;
    this.best = best;
    this.#offerable = concatenate([...sorted, ...trainable]);
    this.#changed = sorted.filter((tensor) => changed.has(tensor.name) && !isSmall(tensor));
    this.differing = this.differing.filter((name) => !changed.has(name));
    const offered = sorted.filter((tensor) => changed.has(tensor.name) || isSmall(tensor));
    this.layouts.buffers = concatenate([...offered, ...(best?.hasWeights ? trainable : [])]);
    return this.layouts.buffers;
  }

  /**
   * Returns what peers compare to decide whether their models will be equal. All must have the same `start`. A peer
   * must also have the `changed` of the one that it copies from, or none, or else it would keep a tensor of its own.
   * If it has that peer's `buffers`, there is nothing to copy.
   */
  finalDigests(self: PeerName, broadcastsBuffers: boolean): FinalDigests {
    const start = [this.regions.start!.digest, broadcastsBuffers, this.differing.length > 0 ? self : null];
    const changed = this.#changed.map(({ name, shape }) => [name, shape]);
    return {
      start: shortDigest(start),
      changed: changed.length === 0 ? null : shortDigest(changed),
      buffers: shortDigest(this.regions.buffers?.digest ?? null),
    };
  }

  /** Whether the client has to download the `buffers` region, after the shared weights. */
  get mustDownloadBuffers(): boolean {
    return this.#hasNewBuffers || (this.#keepsOffer && this.best?.hasWeights === true);
  }

  /** Call if the other peers copy this peer's tensors. */
  keepOffer(): void {
    this.#keepsOffer = true;
  }

  /** Takes all tensors that `holder` offers and that this peer has too. */
  async adoptBuffers(holder: TensorHolder): Promise<void> {
    const { digest } = holder.regions.buffers;
    if (digest === this.regions.buffers?.digest) return this.keepOffer();
    if (digest === null) return;
    const shared = counterparts(this.#offerable, holder.regions.buffers);
    if (shared.length === 0) return;
    const source = await holder.fetch('buffers');
    this.regions.buffers = this.#assemble(shared.map(({ theirs }) => ({ source, ...theirs })));
    this.layouts.buffers = concatenate<ModelTensor>(shared.map(({ ours }) => ours));
    this.#hasNewBuffers = true;
  }

  /** Returns the constants that differ and could not be copied. */
  async #adoptConstants(holder: TensorHolder): Promise<readonly Counterpart[]> {
    const own = this.regions.constants;
    // A probe may miss the one feature in which two sites differ.
    const takesStatistics = this.hasStatistics && holder.regions.constants.digest !== own!.digest;
    const differing = counterparts(this.layouts.constants, holder.regions.constants).filter(
      ({ ours, theirs }) =>
        (takesStatistics && ours.statistic !== undefined) ||
        !areAlike(
          this.#probes.get(ours.name) ?? ours.probe,
          theirs.probe,
          (ours.tolerance ?? 0) + (theirs.tolerance ?? 0),
        ),
    );
    if (differing.length === 0 || holder.regions.constants.digest === null || own === undefined) return differing;
    const source = await holder.fetch('constants');
    const replaced = new Map(differing.map(({ theirs }) => [theirs.name, { source, ...theirs }]));
    const { tensors } = this.layouts.constants;
    this.regions.constants = this.#assemble(tensors.map((ours) => replaced.get(ours.name) ?? { source: own, ...ours }));
    for (const { theirs } of differing) this.#probes.set(theirs.name, theirs.probe);
    this.hasNewConstants = true;
    return [];
  }

  /** Builds a region from tensors of other regions. */
  #assemble(tensors: readonly { source: Region; offset: number; size: number }[]): Region {
    const writer = new RegionWriter(this.#createSpool());
    for (const { source, offset, size } of tensors) {
      const bytes = sectionOf(source.content, WORD_BYTES * offset, WORD_BYTES * (offset + size));
      for (const piece of piecesOf(bytes)) writer.append(piece);
    }
    return writer.finish();
  }
}

/** Pairs this peer's tensors with those of another holder that have the same name and shape. */
function counterparts(layout: TensorLayout<ModelTensor>, { tensors }: RegionDescription): Counterpart[] {
  const byName = new Map(concatenate(tensors).tensors.map((each) => [each.name, each]));
  return layout.tensors.flatMap((ours) => {
    const theirs = byName.get(ours.name);
    return theirs !== undefined && shapeText(theirs.shape) === shapeText(ours.shape) ? [{ ours, theirs }] : [];
  });
}

function requireSameScales(pairs: readonly Counterpart[], owner: string): void {
  for (const { ours, theirs } of pairs) {
    const [own, other] = [ours.scale, theirs.probe[0]];
    if (own === undefined || other === undefined || Math.abs(own - other) <= SCALE_TOLERANCE * Math.abs(own)) continue;
    const problem = `${ours.name} has a LoRA scale of ${own} here, but of ${other} in ${owner}`;
    const hint = "use the same scale on every peer, where MLX's scale is PEFT's lora_alpha / r";
    throw configError('model', problem, hint);
  }
}

function shortDigest(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 16);
}

interface Counterpart {
  readonly ours: Placed<ModelTensor>;
  readonly theirs: Placed<DescribedTensor>;
}

/** Compares two probes. A zero matches anything, because the entry may have been pruned. */
function areAlike(ours: readonly number[], theirs: readonly number[], tolerance: number): boolean {
  return ours.every((value, index) => {
    const other = theirs[index] ?? 0;
    if (value === 0 || other === 0) return true;
    return (
      Math.abs(value - other) <= tolerance + PROBE_TOLERANCE * Math.max(Math.abs(value), Math.abs(other), PROBE_FLOOR)
    );
  });
}
