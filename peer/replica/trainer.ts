import { decodeToldImage, encodeReplicaImage } from '../../protocols/replica/image.ts';
import type { MadeImage } from '../../protocols/replica/recent-images.ts';
import { FrameReader, type ReadUpdate, type UpdateReader } from '../../protocols/updates/update-reader.ts';
import { budgetOf, compresses } from '../../src/compression/replica/budget.ts';
import { createCompressor } from '../../src/compression/replica/create-compressor.ts';
import type { ReplicaCompressor } from '../../src/compression/replica/replica-compressor.ts';
import type { Compute } from '../../src/compute/compute.ts';
import type { Dataset } from '../../src/datasets/dataset.ts';
import { Minibatches } from '../../src/datasets/minibatches.ts';
import type { Shard } from '../../src/datasets/split-shards.ts';
import type { Manifest } from '../../src/manifest.ts';
import type { Optimiser } from '../../src/optimisers/optimiser.ts';
import { restoreState, savedState, stateSize } from '../../src/optimisers/optimiser.ts';
import { optimiserOf } from '../../src/optimisers/optimisers.ts';
import type { Delta } from '../../src/sum/delta.ts';
import { areFinite, fixedPointUnit, requireRange } from '../../src/sum/fixed-point.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/support/clock.ts';
import { isFailure } from '../../src/support/errors.ts';
import { seededRandom } from '../../src/support/random.ts';
import { decodeTrainerState, encodeTrainerState, type TrainerContext } from '../checkpoint/trainer-state.ts';
import { contributionOf, strategyOf } from '../strategies/strategies.ts';
import type { Publisher } from '../strategies/strategy.ts';
import { BestWeights } from './best-weights.ts';
import { DeviceEntries } from './device-entries.ts';
import { DeviceSteps } from './device-steps.ts';
import { type EvaluationSamples, measuringSamples } from './evaluation-samples.ts';
import { Evaluator } from './evaluator.ts';
import { HarmWatch, trialsFrom } from './harm-watch.ts';
import { Schedule } from './learning-rate.ts';
import { LocalSteps } from './local-steps.ts';
import { peerRandom, peerShard, sampleRandom } from './peer-shard.ts';
import type { RoundTimes } from './pending-age.ts';
import { HostEntries } from './pending-entries.ts';
import { probeBatches } from './probe-batches.ts';
import { Replica, type ReplicaInit } from './replica.ts';
import type {
  Adoption,
  ArrivedFrame,
  Drift,
  EvaluationScope,
  ReplicaInfo,
  ReplicaScores,
  RoundInput,
  RoundOutput,
  Snapshot,
} from './replica-host.ts';
import { SharedModel } from './shared-model.ts';
import { ShippedReplica } from './shipped-replica.ts';
import { startValues } from './start-values.ts';
import { absorb, frameOf } from './update-frames.ts';
import { UpdateGuard } from './update-guard.ts';

export interface TrainerComponents {
  readonly compute: Compute;
  readonly dataset: Dataset;
  readonly samples: EvaluationSamples;
  readonly clock: Pick<Clock, 'nowMs'>;
  /** What `startValues` gives for the manifest, once for many peers; left out, made from the manifest alone. */
  readonly start?: Int32Array;
  /** Left out, a plain `Replica`; a simulation makes one that it watches. */
  readonly createReplica?: (start: Int32Array, init: ReplicaInit) => Replica;
  /** Left out, one of its own. */
  readonly reader?: UpdateReader;
  /** Whether vectors are kept where the compute is, as far as it can. Who asks for it calls `settle`. */
  readonly isOnDevice?: boolean;
}

export interface TrainerInit {
  readonly manifest: Manifest;
  /** Which shard this peer trains on, below `manifest.peers`. */
  readonly shard: number;
  readonly origin: OriginKey;
  /** To go on from; null for a peer that begins. Throws MESSAGE_INVALID where it is none of this model. */
  readonly checkpoint: Uint8Array | null;
}

type Published = Pick<RoundOutput, 'frame' | 'pendingShare' | 'pendingMs' | 'discarded'>;

/** One peer's learning, round by round, free of sockets and threads: see the way of a gradient in ARCHITECTURE.md. */
export class Trainer {
  readonly #components: TrainerComponents;
  readonly #manifest: Manifest;
  readonly #model: SharedModel;
  readonly #replica: Replica;
  readonly #optimiser: Optimiser;
  readonly #read: (frame: ArrivedFrame) => ReadUpdate;
  readonly #publisher: Publisher;
  readonly #schedule: Schedule;
  readonly #compressor: ReplicaCompressor;
  readonly #shipped: ShippedReplica;
  readonly #evaluator: Evaluator;
  readonly #steps: LocalSteps;
  /** What the model is trained or scored with at the moment. */
  readonly #weights: Float32Array;
  /** Null where peers trust each other. */
  readonly #harmWatch: HarmWatch | null;
  readonly #guard: UpdateGuard;
  readonly #best: BestWeights;
  readonly #shard: Shard;
  /** Data that all peers share is reported by the first one only. */
  readonly #reportsData: boolean;
  readonly #context: TrainerContext;
  #round = 0;
  /** Samples drawn from the shard. */
  #drawn = 0;

  constructor(components: TrainerComponents, { manifest, shard, origin, checkpoint }: TrainerInit) {
    const { compute, dataset } = components;
    const unit = fixedPointUnit(manifest.exchange.latticeBits);
    this.#shard = peerShard(dataset, manifest, shard);
    this.#reportsData = shard === 0 || manifest.data.shards === 'own';
    const given = components.start ?? startValues(manifest, compute.layout, null);
    const samples = () => measuringSamples(dataset, seededRandom(manifest.seed).fork('statistics'));
    this.#model = new SharedModel(compute, { start: given, unit, samples });
    const { layout, start } = this.#model;
    this.#components = components;
    const reader = components.reader ?? new FrameReader(layout, unit);
    this.#read = ({ origin, bytes }) => reader.read(origin, bytes, components.clock.nowMs());
    this.#manifest = manifest;
    this.#optimiser = optimiserOf(manifest.training).create(layout, manifest.training);
    this.#context = { start, hashSeed: manifest.seed, optimiserSize: stateSize(this.#optimiser) };
    const createReplica = components.createReplica ?? ((values, init) => new Replica(values, init));
    const onApplied = (...update: [OriginKey, Delta]) => this.#harmWatch?.applied(...update);
    this.#replica = createReplica(start.slice(), { unit, origin, hashSeed: manifest.seed, onApplied });
    const state = checkpoint && decodeTrainerState(checkpoint, this.#context);
    const budget = budgetOf(manifest, shard);
    const { untrusted = false } = manifest.exchange;
    const isOnHost = components.isOnDevice !== true || compresses(budget) || untrusted;
    const device = isOnHost ? null : this.#model.deviceLearner(manifest);
    const random = peerRandom(manifest.seed, shard).fork('selection');
    const host = new HostEntries(this.#replica, random, manifest.exchange);
    this.#weights = new Float32Array(layout.size);
    const probeRandom = peerRandom(manifest.seed, shard).fork('probes');
    this.#guard = new UpdateGuard({
      replica: this.#replica,
      batches: probeBatches(dataset, this.#shard.indices, manifest.training.batch, probeRandom),
      loss: (weights, batch) => this.#model.loss(weights, batch),
      weights: this.#weights,
    });
    this.#best = new BestWeights(this.#replica.sum);
    this.#publisher = strategyOf(manifest.exchange).createPublisher({
      manifest,
      layout,
      replica: this.#replica,
      entries: device === null ? host : new DeviceEntries(device, this.#replica, random, host),
      guard: this.#guard,
      phase: shard,
      sinceMs: state?.atMs ?? null,
    });
    this.#schedule = new Schedule(manifest);
    this.#compressor = createCompressor(layout, budget);
    const parts = { replica: this.#replica, compressor: this.#compressor, model: this.#model };
    this.#shipped = new ShippedReplica({ ...parts, dataset, shard: this.#shard.indices }, manifest);
    this.#evaluator = new Evaluator(this.#model, components.samples, manifest.target);
    const order = sampleRandom(manifest.seed, shard);
    const minibatches = new Minibatches(dataset, this.#shard.indices, manifest.training.batch, order);
    this.#harmWatch = untrusted ? new HarmWatch(parts, trialsFrom(dataset, this.#shard.indices, order)) : null;
    const learning = { ...parts, minibatches, optimiser: this.#optimiser, lookahead: this.#publisher.lookahead };
    this.#steps = device === null ? new LocalSteps(learning) : new DeviceSteps(learning, device);
    if (state === null) return;
    this.#replica.restore(state.replica);
    this.#harmWatch?.moved();
    restoreState(this.#optimiser, state.optimiser);
    this.#round = state.round;
    this.#drawn = state.drawn;
    minibatches.advance(state.drawn);
  }

  info(): ReplicaInfo {
    const [{ compute, dataset }, vector] = [this.#components, [...this.#replica.sum.vector.entries()]];
    const { digest: dataDigest, test } = dataset;
    const shardSamples = this.#shard.indices.length;
    const messages = this.#reportsData ? (dataset.warnings ?? []) : [];
    const warnings = messages.map((message) => ({ code: 'DATA_VALUES', message }));
    return { backend: compute.backend, shardSamples, testSamples: test.count, dataDigest, warnings, vector };
  }

  /** One round: apply what arrived, train, publish (docs/algorithm.md, One round). */
  async round(input: RoundInput, beganMs = this.#components.clock.nowMs()): Promise<RoundOutput> {
    const { clock } = this.#components;
    const startMs = clock.nowMs();
    if (input.arrived.some(({ origin }) => this.#replica.isFormer(origin))) await this.settle();
    const drifts = absorb(this.#replica, input.arrived, this.#read);
    await this.#harmWatch?.expel(input.expelled ?? [], input.members);
    const trainMs = clock.nowMs();
    const loss = await this.#train(input);
    const harmful = await this.#harmWatch?.ended({ loss, samples: this.#samplesOf(input) });
    const publishMs = clock.nowMs();
    const published = await this.#publishOrDiscard(input, loss, { beganMs, nowMs: publishMs });
    const endMs = clock.nowMs();
    this.#round++;
    return {
      ...published,
      samples: this.#samplesOf(input),
      localSteps: input.setting.localSteps,
      loss,
      lookahead: this.#publisher.lookahead.describe(),
      computeMs: publishMs - trainMs,
      codecMs: trainMs - startMs + (endMs - publishMs),
      drifts,
      ...(harmful && { harmful }),
    };
  }

  /** The same in two parts, for whoever's time passes between them: what is given back trains and publishes. */
  begin(input: RoundInput): () => Promise<RoundOutput> {
    const beganMs = this.#components.clock.nowMs();
    const drifts = this.absorb(input.arrived);
    return async () => ({ ...(await this.round({ ...input, arrived: [] }, beganMs)), drifts });
  }

  /** Has the process' own vectors say what is so. To be called before anything but rounds and evaluations. */
  settle(): Promise<void> {
    return this.#steps.settle();
  }

  /** Adds frames to S; see `absorb`. */
  absorb(arrived: readonly ArrivedFrame[]): readonly Drift[] {
    this.#steps.requireSettled();
    return absorb(this.#replica, arrived, this.#read);
  }

  /** Puts another peer's S in the place of this one's, and adds to it what only this peer holds. */
  adopt({ image, vector, replay, givenUp }: Adoption): readonly Drift[] {
    this.#steps.requireSettled();
    const sum = decodeToldImage(image, vector, this.#context);
    // Steps that are gone must not go on by themselves.
    if (this.#replica.adopt(sum)) this.#optimiser.reset();
    if (givenUp !== null) {
      const deltas = givenUp.updates.map((each) => this.#read(each).delta);
      this.#replica.giveUp(givenUp.above, deltas, givenUp.next);
    }
    this.#harmWatch?.moved();
    return this.absorb(replay);
  }

  image(): MadeImage {
    const image = this.#replica.sum.image();
    return { bytes: encodeReplicaImage(image, this.#context.start), vector: image.vector };
  }

  checkpoint(): Uint8Array {
    this.#steps.requireSettled();
    // An unreadable checkpoint must never replace a good one.
    requireRange(this.#replica.sum.values);
    const atMs = this.#components.clock.nowMs();
    if (![this.#replica.pending, ...this.#optimiser.state].every(areFinite)) {
      this.#replica.discardPending();
      this.#optimiser.reset();
    }
    const replica = this.#replica.state();
    const optimiser = savedState(this.#optimiser);
    const state = { replica, optimiser, round: this.#round, drawn: this.#drawn, atMs };
    return encodeTrainerState(state, this.#context.start);
  }

  async evaluate(scope: EvaluationScope, swarmSamples: number): Promise<ReplicaScores> {
    const { clock, samples } = this.#components;
    const startMs = clock.nowMs();
    await this.#keepUp(swarmSamples);
    if (scope === 'final') await this.#shipped.shrink(samples);
    this.#shipped.restore(this.#weights);
    const { scores, whole } = await this.#evaluator[scope](this.#weights);
    const replicaBytes = whole && this.#manifest.target.replicaBytes !== null ? await this.#shipped.bytes() : null;
    let latentAccuracy: number | null = null;
    if (scope === 'final') {
      await this.settle();
      this.#steps.writeWeights(this.#weights);
      latentAccuracy = (await this.#model.evaluate(this.#weights, samples.whole)).accuracy ?? null;
    }
    requireRange(this.#replica.sum.values);
    if (scope === 'stand-in') this.#best.offer(scores.loss);
    const fingerprintHolds = this.#replica.sum.holds();
    return { ...scores, latentAccuracy, replicaBytes, whole, tookMs: clock.nowMs() - startMs, fingerprintHolds };
  }

  snapshot(): Snapshot {
    return this.#replica.snapshot();
  }

  ship(): Promise<Uint8Array> {
    return this.#shipped.handOver();
  }

  /** See `ReplicaHost.rollBack`. */
  async rollBack(): Promise<void> {
    this.#shipped.restore(this.#weights);
    const { scores } = await this.#evaluator['stand-in'](this.#weights);
    this.#best.restoreIfBetterThan(scores.loss);
  }

  /** Makes masks and codebooks anew where they are old. */
  async #keepUp(swarmSamples: number): Promise<void> {
    const mask = await this.#shipped.keepUp(this.#schedule.progress(swarmSamples));
    if (mask !== null) this.#optimiser.rest(mask);
  }

  /** The local steps; returns their mean loss. */
  async #train(input: RoundInput): Promise<number> {
    const { members, delayRounds, swarmSamples } = input;
    const { localSteps } = input.setting;
    this.#publisher.lookahead.beginRound({ members, delayRounds, localSteps, labelSkew: this.#shard.skew });
    await this.#keepUp(swarmSamples);
    const rate = this.#schedule.rate(swarmSamples) * contributionOf(this.#manifest, members);
    const l1 = this.#schedule.l1(swarmSamples);
    const { clipNorm } = this.#manifest.training;
    const loss = await this.#steps.take({ localSteps, rate, l1, clipNorm }, this.#weights);
    this.#drawn += this.#samplesOf(input);
    return loss;
  }

  #samplesOf({ setting }: RoundInput): number {
    return setting.localSteps * this.#manifest.training.batch;
  }

  /**
   * Publishes the round's update. If the steps diverged, discards them and publishes zeros, because synchronous peers wait
   * for a frame. Throws TRAINING_DIVERGED if that keeps happening.
   */
  async #publishOrDiscard(input: RoundInput, loss: number, times: RoundTimes): Promise<Published> {
    try {
      await this.#guard.checkLoss(loss, this.#samplesOf(input));
      const published = await this.#publish(input, times);
      this.#guard.accepted();
      return published;
    } catch (error) {
      if (!isFailure(error) || error.failure.code !== 'TRAINING_DIVERGED') throw error;
      await this.#steps.discard();
      if (!this.#guard.rejected()) throw error;
      return { ...(await this.#publish(input, times)), discarded: error.failure.problem };
    }
  }

  /** Moves a publication from `pending` to S, and frames it for the others. */
  async #publish(input: RoundInput, times: RoundTimes): Promise<Published> {
    const { setting, ownSamples } = input;
    const mask = this.#compressor.learningMask();
    const publication = await this.#publisher.publication({ ...times, round: this.#round, setting, mask });
    const sequence = this.#replica.publish(publication.delta);
    await this.#steps.published(publication.delta, publication.sparse);
    const { pendingShare, pendingMs } = publication;
    const { isShared, sum } = strategyOf(this.#manifest.exchange);
    if (!isShared) return { frame: null, pendingShare, pendingMs };
    const samples = ownSamples + this.#samplesOf(input);
    const mark = { sequence, samples, publishedAtMs: times.nowMs, isTraceable: sum === undefined };
    return { frame: { sequence, bytes: frameOf(this.#replica, publication, mark) }, pendingShare, pendingMs };
  }
}
