import { join } from 'node:path';
import type { Description, RegionName } from '../../protocols/tensors/messages.ts';
import { areFinite } from '../../src/sum/fixed-point.ts';
import type { Clock } from '../../src/support/clock.ts';
import type { Disk } from '../../src/support/disk.ts';
import { isFailure } from '../../src/support/errors.ts';
import { type CreateSpool, piecesOf } from '../../src/support/spool.ts';
import { stateError } from '../checkpoint/checkpoint-format.ts';
import { checkRestartLimit, DEFAULT_CHECKPOINT_SECONDS, withCheckpointPath } from '../checkpoint/checkpointer.ts';
import { withStateErrors } from '../checkpoint/state-folder.ts';
import type { OwnShard } from '../membership/shard-assignment.ts';
import { invalidCheckpoint } from '../replica/runner-state.ts';
import type { SwarmNode } from '../swarm-node.ts';
import { encodeCheckpoint, type OpenedCheckpoint, openCheckpoint, sectionOf } from './checkpoint-file.ts';
import { firstDifference } from './model-layout.ts';
import { type Region, RegionWriter } from './region.ts';
import { describeRun, readRunRecord, writeRunRecord } from './run-record.ts';
import type { SharedTensors } from './shared-tensors.ts';
import { warnOfConstants } from './start-agreement.ts';
import type { StreamedReplica } from './streamed-replica.ts';

/** The exchange pauses while a checkpoint is written, so the interval is at least this many times the duration. */
const MIN_INTERVAL_RATIO = 20;
/** These regions never change after the start, so each is written once, to a file of its own. */
const STORED_REGIONS = ['start', 'constants'] as const;

export interface LoopCheckpointerComponents {
  readonly node: SwarmNode;
  readonly clock: Clock;
  readonly disk: Disk;
  readonly createSpool: CreateSpool;
  readonly replica: StreamedReplica;
  readonly tensors: SharedTensors;
  readonly describe: () => Description;
  /** See `StreamedReplicaComponents`. */
  readonly pause: () => Promise<void>;
}

/** Saves and restores the shared sum, the residual and the initial weights of a sidecar. The loop keeps running. */
export class LoopCheckpointer {
  /** Whether the checkpoint that `load` found is that of a finished run. */
  wasFinished = false;
  readonly #components: LoopCheckpointerComponents;
  readonly #folder: string;
  readonly #name: string | null;
  readonly #path: string;
  /** The digests of the regions that are on disk. */
  readonly #stored = new Map<RegionName, string>();
  #found: OpenedCheckpoint | null = null;
  #nextMs: number;
  #isSaving = false;

  constructor(components: LoopCheckpointerComponents, folder: string, name: string | null) {
    this.#components = components;
    this.#name = name;
    this.#folder = folder;
    this.#path = join(folder, 'checkpoint');
    this.#nextMs = components.clock.nowMs() + 1000 * DEFAULT_CHECKPOINT_SECONDS;
  }

  /** Opens the checkpoint, if there is one, and takes its shard. Throws STATE_UNUSABLE. */
  async load(shard: OwnShard): Promise<void> {
    const { disk, tensors, pause } = this.#components;
    const file = await withStateErrors(this.#path, disk.open(this.#path));
    if (file === null) return;
    const record = await readRunRecord(disk, this.#folder);
    if (record !== null && record.name !== this.#name) {
      const problem = `belongs to ${describeRun(record.name)}, but this peer joins ${describeRun(this.#name)}`;
      throw stateError(this.#folder, problem, 'give each run its own state folder');
    }
    this.wasFinished = record?.finished ?? false;
    const found = await withCheckpointPath(this.#path, openCheckpoint(file, pause));
    const { description } = found.head;
    const difference = firstDifference(
      tensors.layouts.start.tensors,
      description.regions.start.tensors,
      'the checkpoint',
    );
    const hint = 'give each model and each peer its own state folder';
    if (difference !== null) throw stateError(this.#path, `tensor ${difference.tensor} ${difference.problem}`, hint);
    shard.known ??= description.shard;
    if (shard.known !== description.shard) {
      throw stateError(
        this.#path,
        `was written for shard ${description.shard}, but this peer has shard ${shard.known}`,
        hint,
      );
    }
    this.#found = found;
  }

  get isRestoring(): boolean {
    return this.#found !== null;
  }

  /** Restores the checkpoint that `load` found, if any. Throws STATE_UNUSABLE. */
  async restore(): Promise<void> {
    if (this.#found !== null) await withCheckpointPath(this.#path, this.#restore(this.#found));
  }

  /** Starts writing a checkpoint if one is due. */
  async saveIfDue(): Promise<void> {
    if (!this.#isSaving && this.#components.clock.nowMs() >= this.#nextMs) await this.save(false);
  }

  /** Writes a checkpoint. A disk error is only a warning, because the previous checkpoint is intact. */
  async save(finished: boolean): Promise<void> {
    const { node, clock, disk, replica } = this.#components;
    this.#isSaving = true;
    let startMs = clock.nowMs();
    try {
      for (const region of STORED_REGIONS) await this.#saveRegion(region);
      startMs = clock.nowMs();
      const bytes = await replica.exclusively(() => this.#write(this.#path, this.#encode()));
      const isUntouched = this.wasFinished && node.metrics.counters.localSteps === 0;
      await writeRunRecord(disk, this.#folder, { name: this.#name, finished: finished || isUntouched });
      node.reporter.emit({ type: 'checkpointed', rounds: node.metrics.counters.rounds, bytes, heldSeconds: 0 });
    } catch (error) {
      if (!isFailure(error)) throw error;
      node.reporter.warn(error.code, error.message);
    } finally {
      const nowMs = clock.nowMs();
      this.#nextMs = nowMs + Math.max(1000 * DEFAULT_CHECKPOINT_SECONDS, MIN_INTERVAL_RATIO * (nowMs - startMs));
      this.#isSaving = false;
    }
  }

  #encode(): Iterable<Uint8Array> {
    const { node, replica, describe } = this.#components;
    const { swarm, counters } = node.metrics;
    const state = replica.replica.state();
    const progress = { rounds: counters.rounds, step: swarm.own, stepsOfOthers: [...swarm.ofOthers()] };
    return encodeCheckpoint({ ...state, ...progress, description: describe() }, state);
  }

  async #saveRegion(name: RegionName): Promise<void> {
    const region = this.#components.tensors.regions[name];
    if (region === undefined || this.#stored.get(name) === region.digest) return;
    await this.#write(this.#pathOf(name, region.digest), piecesOf(region.content));
    this.#stored.set(name, region.digest);
  }

  /** Replaces a file atomically, and returns its size. */
  async #write(path: string, pieces: Iterable<Uint8Array>): Promise<number> {
    const { disk, pause } = this.#components;
    let bytes = 0;
    async function* paced() {
      for (const piece of pieces) {
        bytes += piece.length;
        yield piece;
        await pause();
      }
    }
    await withStateErrors(path, disk.replace(path, paced()));
    return bytes;
  }

  async #restore({ head, residual, snapshot }: OpenedCheckpoint): Promise<void> {
    const { node, clock, replica, tensors, pause } = this.#components;
    const { swarm, counters } = node.metrics;
    const startMs = clock.nowMs();
    const { regions } = head.description;
    const fetch = (region: RegionName) => this.#loadRegion(region, regions[region].digest!);
    warnOfConstants(node, await tensors.adoptStart({ regions, fetch }));
    tensors.standing = 'restored';
    const reader = replica.snapshotReader(snapshot);
    await replica.loadValues(reader);
    let offset = 0;
    for (const piece of piecesOf(residual)) {
      const values = new Float32Array(piece.buffer, piece.byteOffset, piece.length / Float32Array.BYTES_PER_ELEMENT);
      if (!areFinite(values)) throw invalidCheckpoint('residual', 'contains NaN or infinity');
      replica.replica.residual.set(values, offset);
      offset += values.length;
      await pause();
    }
    const { sum, residual: restored } = replica.replica;
    replica.replica.restore({ ...head, sum: { ...reader.origins, values: sum.values }, residual: restored });
    checkRestartLimit(reader.origins.vector, node.metrics.network.self, this.#path);
    counters.rounds = head.rounds;
    swarm.recordOwn(head.step);
    for (const [name, steps] of head.stepsOfOthers) swarm.recordSecondhand(name, steps);
    const tookSeconds = (clock.nowMs() - startMs) / 1000;
    node.reporter.emit({ type: 'restored', rounds: head.rounds, samples: head.step, tookSeconds });
  }

  async #loadRegion(name: RegionName, digest: string): Promise<Region> {
    const { disk, createSpool, pause } = this.#components;
    const path = this.#pathOf(name, digest);
    const file = await withStateErrors(path, disk.open(path));
    const writer = new RegionWriter(createSpool());
    for (const piece of file === null ? [] : piecesOf(sectionOf(file, 0, file.size))) {
      writer.append(piece);
      await pause();
    }
    const region = writer.finish();
    if (region.digest !== digest) throw invalidCheckpoint(path, 'is missing or corrupt');
    this.#stored.set(name, digest);
    return region;
  }

  /** The name contains the digest, so that a new region never overwrites one that the last checkpoint needs. */
  #pathOf(name: RegionName, digest: string): string {
    return join(this.#folder, `${name}-${digest.slice(0, 16)}`);
  }
}
