import { MAX_INCARNATIONS } from '../../protocols/updates/constants.ts';
import { type PeerName, peerOf } from '../../src/sum/origin.ts';
import { VersionVector } from '../../src/sum/version-vector.ts';
import { isFailure, type MurmurError, stateError } from '../../src/support/errors.ts';
import { runInSlices } from '../../src/support/sliced-task.ts';
import type { ReadableBytes } from '../../src/support/spool.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { AccumulatorHost, AccumulatorInfo } from '../accumulator/accumulator-host.ts';
import { BaseFiles } from '../catch-up/base-files.ts';
import type { SplitBases } from '../catch-up/split-bases.ts';
import { type CheckpointHead, invalidCheckpoint, maxCheckpointBytes, type SavedRun } from '../checkpoint/checkpoint.ts';
import { openCheckpoint, verifyCheckpoint } from '../checkpoint/checkpoint-format.ts';
import { type CheckpointStore, type EncodedCheckpoint, lastCheckpointError } from '../checkpoint/checkpoint-store.ts';
import type { DataAccount } from '../data/data-account.ts';
import type { EventReporter } from '../events/event-reporter.ts';
import type { OwnShard } from '../membership/shard-assignment.ts';
import type { SiteAbsences } from '../membership/site-absences.ts';
import type { Counters } from '../progress/counters.ts';
import type { SwarmClock } from '../progress/swarm-clock.ts';

/** The default interval between checkpoints. A crash loses little, because most of a peer's progress is published. */
export const DEFAULT_CHECKPOINT_SECONDS = 15;
/** The exchange pauses while a checkpoint is streamed, so the interval is at least this many times the duration. */
const MIN_INTERVAL_RATIO = 20;

export interface CheckpointerComponents {
  readonly clock: Clock;
  readonly accumulator: Pick<AccumulatorHost, 'start' | 'checkpoint' | 'restoreBase'>;
  /** Omitted if the strategy does not merge the sides of a split. */
  readonly bases?: SplitBases | undefined;
  /** Null if checkpoints are disabled. */
  readonly store: CheckpointStore | null;
  readonly swarm: SwarmClock;
  readonly counters: Counters;
  readonly absences: Pick<SiteAbsences, 'save' | 'restore'>;
  readonly data: Pick<DataAccount, 'save' | 'restore'>;
  readonly reporter: EventReporter;
  /** Awaited between the slices of a long operation. */
  readonly pause?: (() => Promise<void>) | undefined;
}

/** How a client identifies its run in checkpoints. */
export interface RunIdentity {
  describe(): SavedRun;
  /** Throws STATE_UNUSABLE if the peer must not resume from the checkpoint at `place`. */
  requireSame(saved: SavedRun, place: string): Promise<void> | void;
}

export interface CheckpointerInit {
  readonly run: RunIdentity;
  readonly peer: PeerName;
  /** If the shard is not known yet, it is taken from the checkpoint. */
  readonly shard: OwnShard;
  readonly parameters: number;
  /** The interval between checkpoints, which bounds how much training a crash can lose. */
  readonly everyMs: number;
}

/** Loads a peer's checkpoint at startup, creates new ones between rounds, and writes them in the background. */
export class Checkpointer {
  readonly #components: CheckpointerComponents;
  readonly #init: CheckpointerInit;
  readonly #baseFiles: BaseFiles;
  readonly #pause: () => Promise<void>;
  #nextMs: number;
  #writing: Promise<void> | null = null;
  /** The error of the latest write. */
  #failure: MurmurError | null = null;
  #dataDigest: string | undefined;
  #found: { readonly file: ReadableBytes; readonly head: CheckpointHead } | null = null;

  constructor(components: CheckpointerComponents, init: CheckpointerInit) {
    this.#components = components;
    this.#init = init;
    this.#pause = components.pause ?? (async () => {});
    this.#baseFiles = new BaseFiles({ ...components, pause: this.#pause });
    this.#nextMs = components.clock.nowMs() + init.everyMs;
  }

  /** Opens the latest checkpoint. Throws STATE_UNUSABLE if it is corrupt or belongs to a different run. */
  async load(): Promise<void> {
    const { store } = this.#components;
    if (store !== null) await withCheckpointPath(store.place, this.#load(store));
  }

  /** Whether the accumulator will start from a checkpoint. */
  get isRestoring(): boolean {
    return this.#found !== null;
  }

  /**
   * Starts the accumulator from the loaded checkpoint, or from scratch if there is none. Throws STATE_UNUSABLE if the
   * checkpoint is for a different model or other data, or the peer has restarted too often, and any error
   * from `AccumulatorHost.start`.
   */
  async startAccumulator(): Promise<AccumulatorInfo> {
    const { accumulator, swarm, counters, reporter, store, clock } = this.#components;
    const startMs = clock.nowMs();
    const found = this.#found;
    this.#found = null;
    if (store === null) return accumulator.start(null);
    const info = await withCheckpointPath(store.place, accumulator.start(found?.file ?? null));
    this.#nextMs = clock.nowMs() + this.#init.everyMs;
    this.#dataDigest = [info.dataDigest, info.privateDigest].join('') || undefined;
    if (found === null) return info;
    requireSameData(found.head.dataDigest, this.#dataDigest, store.place);
    checkRestartLimit(info.vector, this.#init.peer, store.place);
    const { rounds, samples, samplesOfOthers, absences, data } = found.head;
    if (data !== undefined) this.#components.data.restore(data);
    if (absences !== undefined) this.#components.absences.restore(absences);
    const vector = new VersionVector(info.vector);
    this.#components.bases?.restore(await this.#baseFiles.load(vector, this.#init.parameters), vector);
    counters.rounds = rounds;
    swarm.recordOwn(samples);
    for (const [name, count] of samplesOfOthers) swarm.recordSecondhand(name, count);
    reporter.emit({ type: 'restored', rounds, samples, tookSeconds: (clock.nowMs() - startMs) / 1000 });
    return info;
  }

  /** Creates a checkpoint if one is due and the previous one has been written. Returns once training can continue. */
  async saveIfDue(): Promise<void> {
    const { store, clock } = this.#components;
    if (store !== null && this.#writing === null && clock.nowMs() >= this.#nextMs) await this.#make(store);
  }

  /** Makes the next checkpoint due. */
  saveSoon(): void {
    this.#nextMs = this.#components.clock.nowMs();
  }

  /** Creates a checkpoint immediately and waits until it is written. Returns whether it was. */
  async saveNow(): Promise<boolean> {
    const { store } = this.#components;
    if (store === null) return false;
    while (this.#writing !== null) await this.#writing;
    await this.#make(store);
    await this.#writing;
    return this.#failure === null;
  }

  /** SAVE_FAILED if the latest checkpoint could not be written. A client fails with it if no other will follow. */
  get saveFailure(): MurmurError | null {
    if (this.#failure?.failure.code !== 'STATE_UNUSABLE') return this.#failure;
    const { path, hint } = this.#failure.failure;
    return lastCheckpointError(path, hint);
  }

  /** Waits until the latest checkpoint is written. */
  async written(): Promise<void> {
    await this.#writing;
  }

  async #load(store: CheckpointStore): Promise<void> {
    const { run, shard, parameters } = this.#init;
    const file = await store.load();
    if (file === null) return;
    await runInSlices(verifyCheckpoint(file), this.#pause);
    const { head, methods } = openCheckpoint(file, parameters);
    await run.requireSame(head.run, store.place);
    if (file.length - methods.strategy.length - methods.learner.length > maxCheckpointBytes(parameters))
      throw invalidCheckpoint('length', 'the file is too large for this model');
    shard.known ??= head.shard;
    if (head.shard !== shard.known) {
      const problem = `was written for shard ${head.shard}, but this peer has shard ${shard.known}`;
      throw stateError(
        store.place,
        problem,
        'give each peer its own --state folder, or start it with its original shard',
      );
    }
    this.#found = { file, head };
  }

  /** Creates a checkpoint and starts writing it. */
  async #make(store: CheckpointStore): Promise<void> {
    const { clock, accumulator, swarm, counters, absences, data, bases } = this.#components;
    const { run, shard, everyMs } = this.#init;
    const startMs = clock.nowMs();
    this.#nextMs = startMs + everyMs;
    const progress = { rounds: counters.rounds, samples: swarm.own, samplesOfOthers: [...swarm.ofOthers()] };
    const head = { ...progress, run: run.describe(), shard: shard.number, dataDigest: this.#dataDigest };
    // A base is needed for as long as the checkpoint on disk is from before its merge.
    const kept = bases?.kept ?? [];
    const encoding = accumulator.checkpoint({ ...head, absences: absences.save(), data: data.save() });
    const written = encoding.then(
      (checkpoint) => this.#write(store, checkpoint, progress.rounds, startMs).then(() => this.#baseFiles.save(kept)),
      () => {},
    );
    this.#writing = written.finally(() => {
      this.#writing = null;
    });
    await encoding;
  }

  async #write(store: CheckpointStore, checkpoint: EncodedCheckpoint, rounds: number, startMs: number): Promise<void> {
    const { clock, reporter } = this.#components;
    const heldSeconds = (clock.nowMs() - startMs) / 1000;
    try {
      const bytes = await store.save(checkpoint);
      this.#failure = null;
      reporter.emit({ type: 'checkpointed', rounds, bytes, heldSeconds });
    } catch (error) {
      // Only warn: the previous checkpoint is intact, and the next write may succeed.
      if (!isFailure(error)) throw error;
      this.#failure = error;
      reporter.warnOfFailure(error);
    }
    if (checkpoint instanceof Uint8Array) return;
    this.#nextMs = Math.max(this.#nextMs, startMs + MIN_INTERVAL_RATIO * (clock.nowMs() - startMs));
  }
}

/** Converts a MESSAGE_INVALID error from `action` to a STATE_UNUSABLE error that names the checkpoint file. */
async function withCheckpointPath<T>(place: string, action: Promise<T>): Promise<T> {
  try {
    return await action;
  } catch (error) {
    if (!isFailure(error, 'MESSAGE_INVALID')) throw error;
    throw stateError(place, error.message, 'use an empty --state folder to join as a new peer');
  }
}

function requireSameData(saved: string | undefined, current: string | undefined, place: string): void {
  if (saved === undefined || saved === current) return;
  const hint = 'restore that data to resume, or use an empty --state folder to train on the new data';
  throw stateError(place, 'was written for other data than this peer has now', hint);
}

/**
 * Throws if the peer has reached the limit on origins (one per restart), because other peers would silently drop its
 * updates.
 */
function checkRestartLimit(vector: AccumulatorInfo['vector'], peer: PeerName, place: string): void {
  const own = vector.filter(([origin]) => peerOf(origin) === peer);
  if (own.length < MAX_INCARNATIONS) return;
  const hint = 'use an empty --state folder to join as a new peer';
  throw stateError(place, `this peer has been started ${own.length} times, which is the limit for one identity`, hint);
}
