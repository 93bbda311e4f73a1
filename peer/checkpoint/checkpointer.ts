import { MAX_INCARNATIONS } from '../../protocols/updates/constants.ts';
import { manifestDigest, type RunDescription } from '../../src/run-identity.ts';
import { type PeerName, peerOf } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/support/clock.ts';
import { isFailure } from '../../src/support/errors.ts';
import type { EventReporter } from '../events/event-reporter.ts';
import type { OwnShard } from '../membership/shard-assignment.ts';
import type { Counters } from '../progress/counters.ts';
import type { SwarmClock } from '../progress/swarm-clock.ts';
import type { ReplicaHost, ReplicaInfo } from '../replica/hosts/replica-host.ts';
import {
  type Checkpoint,
  type CheckpointStore,
  decodeCheckpoint,
  encodeCheckpoint,
  maxCheckpointBytes,
  stateError,
} from './checkpoint-format.ts';
import { formerDefaultHint, parseSavedManifest, resumeConflict } from './saved-manifest.ts';

/** The default interval between checkpoints. A crash loses little, because most of a peer's progress is published. */
export const DEFAULT_CHECKPOINT_SECONDS = 15;

export interface CheckpointerComponents {
  readonly clock: Clock;
  readonly replica: ReplicaHost;
  /** Null if checkpoints are disabled. */
  readonly store: CheckpointStore | null;
  readonly swarm: SwarmClock;
  readonly counters: Counters;
  readonly reporter: EventReporter;
}

export interface CheckpointerInit {
  readonly manifest: RunDescription;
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
  #lastMs: number;
  #writing: Promise<void> | null = null;
  #found: Checkpoint | null = null;

  constructor(components: CheckpointerComponents, init: CheckpointerInit) {
    this.#components = components;
    this.#init = init;
    this.#lastMs = components.clock.nowMs();
  }

  /** Reads the latest checkpoint. Throws STATE_UNUSABLE if it is corrupt or belongs to a different run. */
  async load(): Promise<void> {
    const { store } = this.#components;
    if (store !== null) this.#found = await withCheckpointPath(store.place, this.#load(store));
  }

  /** Whether the replica will start from a checkpoint. */
  get isRestoring(): boolean {
    return this.#found !== null;
  }

  /**
   * Starts the replica from the loaded checkpoint, or from scratch if there is none. Throws STATE_UNUSABLE if the
   * checkpoint is for a different model or the peer has restarted too often, and any error from `ReplicaHost.start`.
   */
  async startReplica(): Promise<ReplicaInfo> {
    const { replica, swarm, counters, reporter, store, clock } = this.#components;
    const startMs = clock.nowMs();
    const checkpoint = this.#found;
    this.#found = null;
    if (store === null) return replica.start(null);
    const info = await withCheckpointPath(store.place, replica.start(checkpoint?.replica ?? null));
    this.#lastMs = clock.nowMs();
    if (checkpoint === null) return info;
    checkRestartLimit(info.vector, this.#init.peer, store.place);
    counters.rounds = checkpoint.rounds;
    swarm.recordOwn(checkpoint.samples);
    for (const [name, samples] of checkpoint.samplesOfOthers) swarm.recordSecondhand(name, samples);
    const { rounds, samples } = checkpoint;
    reporter.emit({ type: 'restored', rounds, samples, tookSeconds: (clock.nowMs() - startMs) / 1000 });
    return info;
  }

  /** Creates a checkpoint if one is due and the previous one has been written. Call it between rounds. */
  async saveIfDue(): Promise<void> {
    const { store, clock } = this.#components;
    if (store === null || this.#writing !== null) return;
    if (clock.nowMs() - this.#lastMs >= this.#init.everyMs) await this.#make(store);
  }

  /** Creates a checkpoint immediately and waits until it is written. */
  async saveNow(): Promise<void> {
    const { store } = this.#components;
    if (store === null) return;
    await this.#writing;
    await this.#make(store);
    await this.#writing;
  }

  /** Waits until the latest checkpoint is written. */
  async written(): Promise<void> {
    await this.#writing;
  }

  async #load(store: CheckpointStore): Promise<Checkpoint | null> {
    const { shard, parameters } = this.#init;
    const bytes = await store.load(maxCheckpointBytes(parameters));
    if (bytes === null) return null;
    const checkpoint = decodeCheckpoint(bytes, parameters);
    const hint = 'use a different --state folder, or start the peer with its original manifest and shard';
    this.#requireSameRun(checkpoint, store.place);
    shard.known ??= checkpoint.shard;
    if (checkpoint.shard === shard.known) return checkpoint;
    throw stateError(
      store.place,
      `was written for shard ${checkpoint.shard}, but this peer has shard ${shard.known}`,
      hint,
    );
  }

  #requireSameRun({ manifest: digest, manifestJson }: Checkpoint, place: string): void {
    const { manifest } = this.#init;
    if (digest === manifestDigest(manifest)) return;
    if (manifestJson === null) {
      const problem = 'was written with a different manifest, and its older format does not record which field differs';
      const hint = 'resume once with the original manifest to upgrade it; limits and target may change after that';
      throw stateError(place, problem, formerDefaultHint(null, manifest) ?? hint);
    }
    const saved = parseSavedManifest(manifestJson);
    const conflict = resumeConflict(saved, manifest);
    if (conflict === null) return;
    const newRun = `for a new run from these weights, set start=${place} and use an empty --state folder`;
    const hint = `only limits, target and evaluation may change on resume; ${newRun}`;
    throw stateError(place, conflict, formerDefaultHint(saved, manifest) ?? hint);
  }

  /** Creates a checkpoint and starts writing it. Returns as soon as training can continue. */
  async #make(store: CheckpointStore): Promise<void> {
    const { clock, replica, swarm, counters, reporter } = this.#components;
    const startMs = clock.nowMs();
    this.#lastMs = startMs;
    const bytes = encodeCheckpoint({
      manifest: manifestDigest(this.#init.manifest),
      manifestJson: JSON.stringify(this.#init.manifest),
      shard: this.#init.shard.number,
      rounds: counters.rounds,
      samples: swarm.own,
      samplesOfOthers: [...swarm.ofOthers()],
      replica: await replica.checkpoint(),
    });
    const heldSeconds = (clock.nowMs() - startMs) / 1000;
    const { rounds } = counters;
    const save = async () => {
      try {
        await store.save(bytes);
        reporter.emit({ type: 'checkpointed', rounds, bytes: bytes.length, heldSeconds });
      } catch (error) {
        // Only warn: the previous checkpoint is intact, and the next write may succeed.
        if (!isFailure(error)) throw error;
        reporter.warn(error.code, error.message);
      } finally {
        this.#writing = null;
      }
    };
    this.#writing = save();
  }
}

/** Converts a MESSAGE_INVALID error from `action` to a STATE_UNUSABLE error that names the checkpoint file. */
export async function withCheckpointPath<T>(place: string, action: Promise<T>): Promise<T> {
  try {
    return await action;
  } catch (error) {
    if (!isFailure(error, 'MESSAGE_INVALID')) throw error;
    throw stateError(place, error.message, 'use an empty --state folder to join as a new peer');
  }
}

/**
 * Throws if the peer has reached the limit on origins (one per restart), because other peers would silently drop its
 * updates.
 */
export function checkRestartLimit(vector: ReplicaInfo['vector'], peer: PeerName, place: string): void {
  const own = vector.filter(([origin]) => peerOf(origin) === peer);
  if (own.length < MAX_INCARNATIONS) return;
  const hint = 'use an empty --state folder to join as a new peer';
  throw stateError(place, `this peer has been started ${own.length} times, which is the limit for one identity`, hint);
}
