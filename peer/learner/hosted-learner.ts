import { inlinePool } from '../../src/compute/job-pool.ts';
import type { Delta } from '../../src/sum/delta.ts';
import { requireRange } from '../../src/sum/fixed-point.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import type { ReplicatedSum } from '../../src/sum/replicated-sum.ts';
import { MemorySpool } from '../../src/support/memory-spool.ts';
import { runAtOnce } from '../../src/support/sliced-task.ts';
import { copyOfBytes } from '../../src/support/spool.ts';
import type { SwarmConfig } from '../../src/swarm-config.ts';
import { peerRandom } from '../../src/swarm-config.ts';
import type { Checkpoint } from '../checkpoint/checkpoint.ts';
import type { OwnShard } from '../membership/shard-assignment.ts';
import { createPoisoningDetector } from '../replica/guards/poisoning-detector.ts';
import { UpdateGuard } from '../replica/guards/update-guard.ts';
import type { LearnerInfo } from '../replica/replica-host.ts';
import type { ClientState, ReplicaClient, StreamedReplicaComponents } from '../sync/streamed-replica.ts';
import { StreamedReplica } from '../sync/streamed-replica.ts';
import { BestWeights } from './best-weights.ts';
import type { EvaluationScope } from './learner.ts';
import type { ModelHost, ReplicaScores, SavedModel, SumState } from './learner-host.ts';
import type { SendCall } from './learner-link.ts';
import { LearnerLink } from './learner-link.ts';
import type { LearnerTraits } from './learner-runner.ts';
import type { LearnerSetup } from './learner-setup.ts';
import type { SharedCopy } from './streamed/own-weights.ts';

export interface StreamedHostComponents
  extends Pick<StreamedReplicaComponents, 'clock' | 'reader' | 'createReplica' | 'onPublished' | 'pause'> {
  readonly send: SendCall;
  /** See `ReplicaHost.prepare`. */
  readonly prepare?: () => Promise<void>;
  /** Stores the contents of a model file. If omitted, the model is not saved. */
  readonly storeModel?: (bytes: Uint8Array) => Promise<SavedModel>;
}

export interface StreamedHostInit extends Pick<LearnerSetup, 'config' | 'start'> {
  readonly origin: OriginKey;
  readonly shard: OwnShard;
}

/** Hosts a learner's replica under the default exchange. The replica stays on the network thread, wherever the learner runs. */
export class StreamedHost implements ModelHost {
  readonly replica: StreamedReplica;
  readonly learner: LearnerLink;
  readonly pause: () => Promise<void>;
  readonly #components: StreamedHostComponents;
  readonly #config: SwarmConfig;
  readonly #best: BestWeights;
  #started: { readonly traits: LearnerTraits; readonly guard: UpdateGuard } | null = null;

  constructor(components: StreamedHostComponents, init: StreamedHostInit) {
    const client: ReplicaClient = {
      prepare: async () => components.prepare?.(),
      start: (checkpoint) => this.#start(checkpoint),
      state: () => this.#state(),
    };
    const guard = { check: (delta: Delta) => this.guard.checkHarm(delta) };
    const random = peerRandom(init.config.seed, init.shard.known ?? 0).fork('selection');
    this.replica = new StreamedReplica(
      { ...components, client, guard, pool: inlinePool, createSpool: () => new MemorySpool() },
      { ...init, random, measuresResidual: true },
    );
    this.learner = new LearnerLink(components.send);
    this.pause = components.pause;
    this.#components = components;
    this.#config = init.config;
    this.#best = new BestWeights(this.#sum);
  }

  /** Available once the replica has started. */
  get traits(): LearnerTraits {
    return this.#started!.traits;
  }

  /** Available once the replica has started. */
  get guard(): UpdateGuard {
    return this.#started!.guard;
  }

  readShared(): Promise<SharedCopy> {
    return this.replica.mutex.run(() => ({ sum: this.#sum.values.slice(), offset: this.#copyOffset() }));
  }

  /** Scores a copy of the shared sum, so that the exchange goes on meanwhile. */
  async evaluate(scope: EvaluationScope, swarmSamples: number): Promise<ReplicaScores> {
    const sum = this.#sum;
    const { fingerprintHolds, ...scored } = await this.replica.mutex.run(() => ({
      ...sum.snapshot(),
      values: sum.values.slice(),
      fingerprintHolds: sum.isConsistent(),
    }));
    requireRange(scored.values);
    const scores = await this.learner.call('evaluate', {
      shared: { sum: scored.values, offset: this.#copyOffset() },
      scope,
      swarmSamples,
    });
    if (scope === 'subset') this.#best.offer(scores.loss, swarmSamples, scored);
    return { ...scores, fingerprintHolds };
  }

  sumState(): Promise<SumState> {
    return this.replica.mutex.run(() => ({
      ...runAtOnce(this.replica.core.check()),
      values: this.#sum.values.slice(),
    }));
  }

  async saveModel(): Promise<SavedModel> {
    const bytes = await this.learner.call('save', await this.readShared());
    return this.#components.storeModel?.(bytes) ?? { file: null, replicaBytes: bytes.length };
  }

  async rollBack(): Promise<void> {
    const { swarmSamples } = this.#best;
    const { loss } = await this.learner.call('evaluate', {
      shared: await this.readShared(),
      scope: 'subset',
      swarmSamples,
    });
    await this.replica.mutex.run(() => this.#best.restoreIfBetterThan(loss));
  }

  /** Does nothing, because the learner's thread belongs to the process. */
  async stop(): Promise<void> {}

  get #sum(): ReplicatedSum {
    return this.replica.core.replica.sum;
  }

  #copyOffset(): Float32Array | null {
    return this.replica.isPrivate ? this.replica.core.replica.residual.slice() : null;
  }

  async #start(checkpoint: Checkpoint | null): Promise<LearnerInfo> {
    const { core } = this.replica;
    const saved = checkpoint && {
      optimizer: copyOfBytes(checkpoint.optimizer),
      drawn: checkpoint.progress.drawn,
    };
    const traits = await this.learner.call('start', saved);
    const probe = traits.hasLossProbe ? this.learner.lossProbe() : null;
    this.#started = { traits, guard: new UpdateGuard(core.replica, probe) };
    if (this.#config.exchange.untrusted) core.detector = createPoisoningDetector(core.replica, probe);
    return traits.info;
  }

  async #state(): Promise<ClientState> {
    // An unreadable checkpoint must never replace a good one.
    requireRange(this.#sum.values);
    const { optimizer, drawn } = await this.learner.call('state');
    return { optimizer, progress: { round: 0, drawn, atMs: this.#components.clock.nowMs() } };
  }
}
