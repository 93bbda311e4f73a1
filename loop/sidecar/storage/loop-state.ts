import { join } from 'node:path';
import { type Region, RegionWriter } from '../../../peer/accumulator/region.ts';
import { type CheckpointHead, invalidCheckpoint, type SavedRun } from '../../../peer/checkpoint/checkpoint.ts';
import {
  type CheckpointStore,
  checkpointFile,
  type EncodedCheckpoint,
  withStateErrors,
} from '../../../peer/checkpoint/checkpoint-store.ts';
import type { Description, RegionName } from '../../../protocols/tensors/messages.ts';
import { stateError } from '../../../src/support/errors.ts';
import { type CreateSpool, contentOfFile, piecesOf, type ReadableBytes } from '../../../src/support/spool.ts';
import type { Disk } from '../../../src/system/disk.ts';
import type { SharedTensors } from '../joining/shared-tensors.ts';
import { firstDifference } from '../model-layout.ts';
import { type Resumption, type RunEnd, requireContinuation } from './resume-checks.ts';
import { describeRun, readRunRecord, writeRunRecord } from './run-record.ts';

/** These regions never change after the start, so each is written once, to a file of its own. */
const STORED_REGIONS = ['start', 'constants'] as const;

export interface LoopStateComponents {
  readonly disk: Disk;
  readonly createSpool: CreateSpool;
  readonly tensors: SharedTensors;
  /** See `StreamedReplicaComponents`. */
  readonly pause: () => Promise<void>;
  /** Returns the step at which the loop has finished, or with `maxSteps` the swarm's progress. */
  readonly lastStep: () => number;
}

/** The state folder of an own loop. Beside the checkpoint, it holds the initial weights and the run record. */
export class LoopState implements CheckpointStore {
  readonly place: string;
  /** Whether the peer has resumed from the folder. */
  isRestored = false;
  #isFinished = false;
  #end: RunEnd | undefined;
  readonly #resumption: Resumption;
  readonly #components: LoopStateComponents;
  readonly #folder: string;
  readonly #name: string | null;
  readonly #file: CheckpointStore;
  /** The digests of the regions that are on disk. */
  readonly #stored = new Map<RegionName, string>();

  constructor(components: LoopStateComponents, folder: string, name: string | null, resumption: Resumption) {
    this.#resumption = resumption;
    this.#components = components;
    this.#folder = folder;
    this.#name = name;
    this.#file = checkpointFile(components.disk, folder);
    this.place = this.#file.place;
  }

  /** Whether the folder holds a finished run. The next checkpoint records this. */
  set isFinished(isFinished: boolean) {
    const { limit } = this.#resumption;
    this.#isFinished = isFinished;
    this.#end = isFinished
      ? { step: Math.min(this.#components.lastStep(), limit ?? Number.POSITIVE_INFINITY), limit }
      : undefined;
  }

  /** Throws STATE_UNUSABLE if the folder belongs to a run of another name. */
  async load(): Promise<ReadableBytes | null> {
    const file = await this.#file.load();
    const record = file && (await readRunRecord(this.#components.disk, this.#folder));
    if (record !== null && record.name !== this.#name) {
      const problem = `belongs to ${describeRun(record.name)}, but this peer joins ${describeRun(this.#name)}`;
      throw stateError(this.#folder, problem, 'give each run its own state folder');
    }
    this.#isFinished = record?.finished ?? false;
    this.#end = record?.end;
    return file;
  }

  async save(checkpoint: EncodedCheckpoint): Promise<number> {
    for (const region of STORED_REGIONS) await this.#saveRegion(region);
    const bytes = await this.#file.save(checkpoint);
    await writeRunRecord(this.#components.disk, this.#folder, {
      name: this.#name,
      finished: this.#isFinished,
      end: this.#end,
    });
    return bytes;
  }

  sibling(name: string): CheckpointStore {
    return checkpointFile(this.#components.disk, this.#folder, name);
  }

  /** Returns the description of a checkpoint's tensors. Throws STATE_UNUSABLE unless they are those of this loop. */
  requireSameModel(run: SavedRun): Description {
    const hint = 'give each model and each peer its own state folder';
    if (run.kind !== 'loop') throw stateError(this.place, 'was written by the built-in trainer', hint);
    const ours = this.#components.tensors.layouts.start.tensors;
    const difference = firstDifference(ours, run.description.regions.start.tensors, 'the checkpoint');
    if (difference !== null) throw stateError(this.place, `tensor ${difference.tensor} ${difference.problem}`, hint);
    return run.description;
  }

  /** Throws STATE_UNUSABLE if the checkpoint is that of a finished run, and the loop does not continue it. */
  requireContinuation({ run, samples, samplesOfOthers }: CheckpointHead): void {
    const { peers } = this.requireSameModel(run);
    if (!this.#isFinished) return;
    const mean = Math.ceil(samplesOfOthers.reduce((sum, [, count]) => sum + count, samples) / peers);
    const end = this.#end ?? { step: this.#resumption.limit === null ? samples : mean, limit: null };
    requireContinuation(this.#folder, end, this.#resumption);
  }

  /** Adopts the stored initial weights and constants. See `SharedTensors.adoptStart`. */
  async restoreTensors(run: SavedRun): Promise<readonly string[]> {
    const { tensors } = this.#components;
    const { regions } = this.requireSameModel(run);
    const fetch = (region: RegionName) => this.#loadRegion(region, regions[region].digest!);
    const differing = await tensors.adoptStart({ regions, fetch }, 'the state folder');
    tensors.precedence = 'restored';
    this.isRestored = true;
    return differing;
  }

  async #saveRegion(name: RegionName): Promise<void> {
    const { disk, tensors, pause } = this.#components;
    const region = tensors.regions[name];
    if (region === undefined || this.#stored.get(name) === region.digest) return;
    async function* paced(content: ReadableBytes) {
      for (const piece of piecesOf(content)) {
        yield piece;
        await pause();
      }
    }
    const path = this.#pathOf(name, region.digest);
    await withStateErrors(path, disk.replace(path, paced(region.content)));
    this.#stored.set(name, region.digest);
  }

  async #loadRegion(name: RegionName, digest: string): Promise<Region> {
    const { disk, createSpool, pause } = this.#components;
    const path = this.#pathOf(name, digest);
    const file = await withStateErrors(path, disk.open(path));
    const writer = new RegionWriter(createSpool());
    for (const piece of file === null ? [] : piecesOf(contentOfFile(file))) {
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
