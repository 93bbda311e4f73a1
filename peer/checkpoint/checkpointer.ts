import { MAX_INCARNATIONS } from '../../protocols/updates/constants.ts';
import { manifestDigest, type RunDescription } from '../../src/run-identity.ts';
import { type PeerName, peerOf } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/support/clock.ts';
import { isFailure } from '../../src/support/errors.ts';
import type { EventReporter } from '../events/event-reporter.ts';
import type { OwnShard } from '../membership/shard-assignment.ts';
import type { Counters } from '../progress/counters.ts';
import type { SwarmClock } from '../progress/swarm-clock.ts';
import type { ReplicaHost, ReplicaInfo } from '../replica/replica-host.ts';
import {
  type Checkpoint,
  type CheckpointStore,
  decodeCheckpoint,
  encodeCheckpoint,
  maxCheckpointBytes,
} from './checkpoint-format.ts';
import { parseSavedManifest, resumeConflict } from './saved-manifest.ts';
import { unusable } from './state-failures.ts';

/** Between two checkpoints: what a crash loses of a peer's learning is little beside what it has published. */
export const DEFAULT_CHECKPOINT_SECONDS = 15;

export interface CheckpointsComponents {
  readonly clock: Clock;
  readonly replica: ReplicaHost;
  /** Null where none are kept. */
  readonly store: CheckpointStore | null;
  readonly swarm: SwarmClock;
  readonly counters: Counters;
  readonly reporter: EventReporter;
}

export interface CheckpointsInit {
  readonly manifest: RunDescription;
  readonly peer: PeerName;
  /** Settled by the checkpoint where nothing else has. */
  readonly shard: OwnShard;
  readonly parameters: number;
  /** Between two: as much learning is lost at the most when the process dies. */
  readonly everyMs: number;
}

/** A peer's checkpoints: read at its start, made between rounds, written beside them. */
export class Checkpointer {
  readonly #components: CheckpointsComponents;
  readonly #init: CheckpointsInit;
  #lastMs: number;
  #writing: Promise<void> | null = null;
  #found: Checkpoint | null = null;

  constructor(components: CheckpointsComponents, init: CheckpointsInit) {
    this.#components = components;
    this.#init = init;
    this.#lastMs = components.clock.nowMs();
  }

  /** Reads the latest checkpoint. Throws STATE_UNUSABLE where it is damaged, or of another run. */
  async load(): Promise<void> {
    const { store } = this.#components;
    if (store !== null) this.#found = await sound(store.place, this.#load(store));
  }

  /** Whether the replica will start from a checkpoint. */
  get isRestoring(): boolean {
    return this.#found !== null;
  }

  /**
   * Starts the replica from the checkpoint that was loaded, or anew where there is none. Throws what `ReplicaHost.start` throws,
   * and STATE_UNUSABLE where it is none of this model, or of a peer whose updates nobody takes any more.
   */
  async startReplica(): Promise<ReplicaInfo> {
    const { replica, swarm, counters, reporter, store, clock } = this.#components;
    const startMs = clock.nowMs();
    const checkpoint = this.#found;
    this.#found = null;
    if (store === null) return replica.start(null);
    const info = await sound(store.place, replica.start(checkpoint?.replica ?? null));
    this.#lastMs = clock.nowMs();
    if (checkpoint === null) return info;
    this.#refuseOneTooMany(info.vector, store.place);
    counters.rounds = checkpoint.rounds;
    swarm.toldOfSelf(checkpoint.samples);
    for (const [name, samples] of checkpoint.samplesOfOthers) swarm.rumored(name, samples);
    const { rounds, samples } = checkpoint;
    reporter.say({ type: 'restored', rounds, samples, tookSeconds: (clock.nowMs() - startMs) / 1000 });
    return info;
  }

  /** The others drop what an incarnation too many publishes, and cannot tell it. */
  #refuseOneTooMany(vector: ReplicaInfo['vector'], place: string): void {
    const own = vector.filter(([origin]) => peerOf(origin) === this.#init.peer);
    if (own.length < MAX_INCARNATIONS) return;
    const hint = 'give the peer an empty --state folder: it then joins under a new name';
    throw unusable(place, `the peer has published in ${own.length} processes, as many as its name may`, hint);
  }

  /** Between rounds: makes one where it is time, and the one before is written. */
  async keepUp(): Promise<void> {
    const { store, clock } = this.#components;
    if (store === null || this.#writing !== null) return;
    if (clock.nowMs() - this.#lastMs >= this.#init.everyMs) await this.#make(store);
  }

  /** Makes one whether it is time or not, and waits until it is written. */
  async now(): Promise<void> {
    const { store } = this.#components;
    if (store === null) return;
    await this.#writing;
    await this.#make(store);
    await this.#writing;
  }

  /** Waits until the one that was made last is written. */
  async written(): Promise<void> {
    await this.#writing;
  }

  async #load(store: CheckpointStore): Promise<Checkpoint | null> {
    const { shard, parameters } = this.#init;
    const bytes = await store.load(maxCheckpointBytes(parameters));
    if (bytes === null) return null;
    const checkpoint = decodeCheckpoint(bytes, parameters);
    const hint = 'name another --state folder, or start with the manifest and shard that it was made with';
    this.#requireSameRun(checkpoint, store.place);
    shard.known ??= checkpoint.shard;
    if (checkpoint.shard === shard.known) return checkpoint;
    throw unusable(store.place, `shard: is ${checkpoint.shard}, not ${shard.known}`, hint);
  }

  #requireSameRun({ manifest: digest, manifestJson }: Checkpoint, place: string): void {
    const { manifest } = this.#init;
    if (digest === manifestDigest(manifest)) return;
    if (manifestJson === null) {
      const problem = 'was written under another manifest, and this older format does not record which field differs';
      const hint = 'resume once with the original manifest to upgrade it; limits and target may change after that';
      throw unusable(place, problem, hint);
    }
    const conflict = resumeConflict(parseSavedManifest(manifestJson), manifest);
    if (conflict === null) return;
    const hint = `only limits, target and evaluation may change on resume; for a new run from these weights, set start=${place} and use an empty --state folder`;
    throw unusable(place, conflict, hint);
  }

  /** Returns when the replica goes on; writing takes as long as the disk does. */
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
        reporter.say({ type: 'checkpointed', rounds, bytes: bytes.length, heldSeconds });
      } catch (error) {
        // The one before stands, and the next may do better.
        if (!isFailure(error)) throw error;
        reporter.warn(error.code, error.message);
      } finally {
        this.#writing = null;
      }
    };
    this.#writing = save();
  }
}

/** What is wrong with the checkpoint's content is told with its place. */
async function sound<T>(place: string, action: Promise<T>): Promise<T> {
  try {
    return await action;
  } catch (error) {
    if (!isFailure(error, 'MESSAGE_INVALID')) throw error;
    throw unusable(place, error.message, 'give the peer an empty --state folder: it then joins anew');
  }
}
