import { MAX_SPARSE_RATE } from '../../src/codecs/rate-encoder.ts';
import { contributionFactor, peerRandom } from '../../src/config/swarm-config.ts';
import type { Delta } from '../../src/sum/delta.ts';
import { partitionRange } from '../../src/sum/delta.ts';
import type { Clock } from '../../src/system/clock.ts';
import { ResidualAge } from '../accumulator/residual-age.ts';
import { clipUpdate, type EncodedUpdate, type UpdatePart } from '../accumulator/update-frames.ts';
import { ResidualSelector } from '../accumulator/vectors/residual-selector.ts';
import type { FinishOptions, FinishReason } from '../engine/completion.ts';
import { Engine } from '../engine/engine.ts';
import type { WaitOptions } from '../engine/round-driver.ts';
import type { StartupHooks } from '../engine/startup.ts';
import type { Completeness } from '../membership/split-watch.ts';
import type { Coordinator } from '../strategies/coordinator.ts';
import { PlainRule } from '../strategies/plain-rule.ts';
import type { PinnedStrategy } from '../strategies/strategy.ts';
import { PartitionCursor } from '../sync/partition-cursor.ts';
import type { HostedLearner } from './hosted-learner.ts';
import type { Upload } from './learner-runner.ts';
import type { PeerComponents, Rounds, RoundsInit } from './rounds.ts';

/** Momentum masking helps up to this density. With a dense update, it would reset all momentum. */
const SPARSE_DENSITY = 0.5;

/** What the steps of a round have reported so far. */
interface RoundSteps {
  loss: number;
  computeMs: number;
  mask: Upload['mask'];
}

/** The rounds of a pinned plan or a baseline. Each applies the received updates, trains by the `PlainRule`, and publishes. */
export class PinnedRounds implements Rounds {
  readonly engine: Engine;
  readonly #learner: HostedLearner;
  readonly #clock: Clock;
  readonly #init: RoundsInit;
  readonly #strategy: PinnedStrategy;
  readonly #rule: PlainRule;
  readonly #age = new ResidualAge();
  /** Null unless the number of partitions follows the link. */
  readonly #cursor: PartitionCursor | null;
  #coordinator: Coordinator = {};
  /** Created once the shard, which seeds it, is known. */
  #selector: ResidualSelector | undefined;
  /** Whether a snapshot has discarded the residual since the last round. */
  #hasLostResidual = false;
  /** The last update, until the learner has masked its momentum. */
  #masked: Delta | undefined;

  constructor({ learner, ...components }: PeerComponents, init: RoundsInit, strategy: PinnedStrategy) {
    const { host, pause } = learner;
    const { config } = init;
    this.#learner = learner;
    this.#clock = components.clock;
    this.#init = init;
    this.#strategy = strategy;
    this.#rule = new PlainRule(strategy.lookahead ?? config.exchange.lookahead, host.accumulator);
    this.#cursor = config.exchange.followsLink ? new PartitionCursor(config.layout.size) : null;
    this.engine = new Engine(
      { ...components, accumulator: host, reader: host, yieldThread: pause },
      {
        ...init,
        planning: {
          pinned: strategy.settings(config),
          measuresLink: this.#cursor !== null,
          partitions: 1,
          maxRate: MAX_SPARSE_RATE,
          budget: null,
          streaming: 'never',
          mayWait: false,
        },
        createDelivery: (parts) =>
          (this.#coordinator =
            strategy.createCoordinator?.({ ...parts, accumulator: host, states: learner.strategyStates }) ?? {}),
        createSwarmClock: strategy.createSwarmClock,
      },
    );
  }

  get isLockstep(): boolean {
    return this.#coordinator.isLockstep ?? false;
  }

  async join(hooks: StartupHooks, signal: AbortSignal): Promise<void> {
    this.#learner.host.addListener({ onDiscarded: () => (this.#hasLostResidual = true) });
    await this.engine.join(hooks, signal);
  }

  async train(wait: Omit<WaitOptions, 'isBlocked'>): Promise<void> {
    const { rounds, node, checkpoints } = this.engine;
    const coordinator = this.#coordinator;
    const isCollective = coordinator.turn !== undefined;
    coordinator.prepareRound?.();
    await this.#wait(wait);
    // The other peers of a group would not take part in another round.
    if (isCollective && wait.isOver()) return;
    await rounds.absorb(node.exchange.catchUp.ready);
    if (this.#hasLostResidual) await this.#learner.call('reset');
    this.#hasLostResidual = false;
    await this.#round();
    if (isCollective) await this.#completeRound(wait);
    await checkpoints.saveIfDue();
    coordinator.throwIfFailed?.();
  }

  async finish(options: FinishOptions): Promise<Completeness> {
    await this.#coordinator.pause?.();
    return this.engine.finish(options);
  }

  resume(): void {
    this.#coordinator.resume?.();
    this.engine.resume();
  }

  async leave(reason: FinishReason | null): Promise<Completeness> {
    try {
      await this.#coordinator.pause?.();
    } catch (error) {
      // After a failure, the updates that were published still have to be delivered.
      if (reason !== null) throw error;
    }
    return this.engine.leave(reason, true);
  }

  async #wait(wait: Omit<WaitOptions, 'isBlocked'>): Promise<void> {
    const { rounds, node } = this.engine;
    node.metrics.counters.blocked(
      await rounds.wait({ ...wait, isBlocked: () => this.#coordinator.isBlocking ?? false }),
    );
    this.#coordinator.throwIfFailed?.();
  }

  /** Waits for the sum of a round, and applies it, so that a checkpoint's weights match its outer optimizer's state. */
  async #completeRound(wait: Omit<WaitOptions, 'isBlocked'>): Promise<void> {
    const { rounds, node } = this.engine;
    const coordinator = this.#coordinator;
    await this.#wait(wait);
    while (coordinator.unsummed && !wait.isOver()) {
      coordinator.prepareRound?.();
      await this.#wait(wait);
      await rounds.absorb();
      if (!coordinator.unsummed) break;
      await this.#send(coordinator.unsummed, node.split.contributing());
      await this.#wait(wait);
    }
    if (rounds.hasUnapplied) await rounds.absorb();
  }

  async #round(): Promise<void> {
    const learner = this.#learner;
    const { rounds, node } = this.engine;
    const beganMs = this.#clock.nowMs();
    const conditions = rounds.begin();
    await learner.expel(conditions);
    const { localSteps, partitions } = rounds.plan;
    const samples = localSteps * this.#init.config.batchSize;
    const part = { partition: this.#nextPartition(partitions), partitions, samples: node.metrics.swarm.own + samples };
    const round: RoundSteps = { loss: 0, computeMs: 0, mask: null };
    let outcome: { update: EncodedUpdate; discarded?: string };
    try {
      await this.#takeSteps(conditions.members, round);
      outcome = { update: await this.#encode(part, round.mask, beganMs) };
      learner.guard.accepted();
    } catch (error) {
      const discarded = await learner.recover(error);
      this.#rule.reset();
      // The update is zero now, but the peers of a synchronous strategy wait for one frame per round.
      outcome = { update: await this.#encode(part, round.mask, beganMs), discarded };
    }
    const { update, ...discarded } = outcome;
    const harmful = await learner.findHarmful(round.loss, samples);
    if (harmful !== null) node.exchange.expulsions!.accuse(harmful);
    const pausedMs = Math.max(0, this.#clock.nowMs() - beganMs - round.computeMs);
    rounds.end({ ...round, ...discarded, samples, localSteps, pausedMs, lookahead: this.#rule.label });
    await this.#publish(update, conditions.members);
  }

  /** Peers cycle through the partitions at different offsets, so that the swarm updates all of them in every round. */
  #nextPartition(partitions: number): number {
    const { shard, metrics } = this.engine.node;
    // A collective sums one partition of all peers at a time.
    if (this.#coordinator.turn !== undefined) return this.#coordinator.turn % partitions;
    if (this.#cursor === null) return (metrics.counters.rounds + shard.number) % partitions;
    const next = this.#cursor.peek(partitions);
    this.#cursor.take(next, (shard.number / this.#init.config.peers) % 1);
    return next.index;
  }

  /** Adds the round's steps to the residual, and records them in `round`. Throws TRAINING_DIVERGED. */
  async #takeSteps(members: number, round: RoundSteps): Promise<void> {
    const learner = this.#learner;
    const rule = this.#rule;
    const { config, compression } = this.#init;
    const { rounds, node, data: account } = this.engine;
    const { isShared, addsUp = isShared, isIsolated } = this.#strategy;
    const { localSteps, partitions } = rounds.plan;
    const { labelSkew, hasLossProbe, coversShards } = learner.traits;
    // In lockstep, every update arrives before the next round, however long that takes.
    const delayRounds = this.isLockstep ? 1 : node.metrics.delays.delayRounds();
    // A single step from the shared weights has nothing of the other peers to anticipate.
    const isAhead = !this.isLockstep || localSteps * partitions > 1;
    rule.beginRound({ members: isAhead ? members : 1, localSteps, labelSkew, delayRounds });
    const { weight, peers } = isShared ? node.sites.share(members) : { weight: 1, peers: members };
    const contribution = weight * contributionFactor(addsUp ? config.exchange.contribution : 'sum', peers, localSteps);
    const swarmSamples = node.metrics.swarm.samples();
    const compressionProgress = compression.progress(swarmSamples);
    const steps = rule.factor === 0 ? 1 : localSteps;
    for (let taken = 0; taken < localSteps; taken += steps) {
      const shared = await learner.sharedIfDue(compressionProgress);
      const values = rule.handOut();
      const { loss, stepSize, tookMs, upload, data } = await learner.call('train', {
        shared,
        replaced: { offset: 0, values },
        into: values,
        masked: this.#masked,
        added: [],
        steps,
        swarmSamples,
        compressionProgress,
        ...(coversShards && { missingShards: account.lostShards, deal: account.deal(!isIsolated) }),
        scale: contribution * rule.stepScale,
        correction: null,
        synced: { low: 0, high: config.layout.size },
      });
      if (data !== undefined) account.record(data);
      this.#masked = undefined;
      round.loss += (loss * steps) / localSteps;
      round.computeMs += tookMs;
      round.mask = upload!.mask;
      await learner.guard.checkLoss(loss, steps * config.batchSize);
      // Without a loss probe, the guard has only the size of the steps to go by.
      if (!hasLossProbe && !isIsolated) learner.guard.checkStep((members * stepSize) / rule.stepScale);
      rule.accumulate(upload!.values);
    }
  }

  /** Throws TRAINING_DIVERGED if the update must not be published. */
  #encode(part: UpdatePart, mask: Uint8Array | null, beganMs: number): Promise<EncodedUpdate> {
    const {
      config,
      shard: { number: shard },
    } = this.#init;
    const { rounds } = this.engine;
    const {
      host: { accumulator },
      guard,
      strategyStates: states,
    } = this.#learner;
    const range = partitionRange(part.partition, part.partitions, accumulator.size);
    this.#selector ??= new ResidualSelector(
      accumulator,
      peerRandom(config.seed, shard).fork('selection'),
      config.exchange,
    );
    const planned = {
      config,
      accumulator,
      selector: this.#selector,
      shard,
      range,
      density: rounds.plan.density,
      mask,
      states,
    };
    return rounds.exclusively(async () => {
      const update = { ...part, ...clipUpdate(this.#strategy.encode(planned), range, config) };
      // An update that never reaches another peer needs no check.
      if (!this.#strategy.isIsolated) await guard.check(update.delta, part.partitions);
      return { ...update, ...this.#age.measure(accumulator, update, { beganMs, nowMs: this.#clock.nowMs() }, mask) };
    });
  }

  /** Moves an update from the residual to the shared sum, and sends it. */
  async #send(update: EncodedUpdate, members: number): Promise<void> {
    const { host } = this.#learner;
    const { rounds, uplink } = this.engine;
    const { isShared } = this.#strategy;
    const coordinator = this.#coordinator;
    await rounds.exclusively(async () => {
      if (!isShared) host.accumulator.publish(update.delta);
      const staged = coordinator.stage?.(update, members) ?? update;
      // The receivers of a sum cannot tell the updates apart, so they could not check a fingerprint.
      const bytes = uplink.send(isShared ? (await host.publish([staged], coordinator.turn === undefined))[0]! : null);
      if (this.#cursor !== null) uplink.settle(bytes, this.#clock.nowMs());
    });
  }

  /** Sends the update of a round, and adjusts the residual, the lookahead and the learner's momentum to that. */
  async #publish(update: EncodedUpdate, members: number): Promise<void> {
    const { host, traits } = this.#learner;
    const { rounds } = this.engine;
    const { errorFeedback = 1 } = this.#strategy;
    const { delta, partition, partitions } = update;
    await this.#send(update, members);
    this.#rule.published(delta);
    if (errorFeedback < 1)
      host.accumulator.scaleResidual(errorFeedback, partitionRange(partition, partitions, host.accumulator.size));
    const isSparse = delta.positions !== null && rounds.plan.density <= SPARSE_DENSITY;
    if (isSparse && this.#rule.masksMomentum) this.#masked = delta;
    if (traits.hasOnPublished) await this.#learner.call('published', { delta, isSparse });
  }
}
