import type { AccumulatorHost } from '../../../peer/accumulator/accumulator-host.ts';
import { type ReplicaWeights, requireFiniteWeights } from '../../../peer/accumulator/vectors/replica-weights.ts';
import { isFinishing } from '../../../peer/engine/completion.ts';
import type { Engine } from '../../../peer/engine/engine.ts';
import { contributes, type Member } from '../../../peer/membership/member.ts';
import { awaitUpdates } from '../../../peer/sync/closing/arrivals.ts';
import type { PartitionSync } from '../../../peer/sync/partition-sync.ts';
import type { LoopStatus } from '../../../protocols/status/messages.ts';
import type { SwarmConfig } from '../../../src/config/swarm-config.ts';
import type { Range } from '../../../src/sum/delta.ts';
import { Timeout } from '../../../src/support/notifier.ts';
import { type Clock, sleep } from '../../../src/system/clock.ts';
import type { LoopStatusBoard } from '../loop-status.ts';

const POLL_MS = 10;
/** A peer that is behind gets this long to load its weights too. */
const PATIENCE_MS = 30_000;
/** Peers that load together may be this many passes apart. */
const SLACK_PASSES = 2;

export interface LoadedWeightsComponents {
  readonly engine: Engine;
  readonly clock: Clock;
  readonly host: AccumulatorHost;
  readonly weights: ReplicaWeights;
  readonly partitions: PartitionSync;
  readonly status: LoopStatusBoard;
}

const phaseOf = ({ status }: Member) => status?.loop?.loadPhase;

/**
 * Makes the shared weights the mean of those that all loops have loaded, as after a rollback. Publishing a load as a
 * change would not do that, because a replica differs from the shared weights, and earlier updates are still in flight.
 *
 *     loaded    the peer publishes nothing, and waits until all peers have loaded
 *     ready     it has applied all updates, and its residual is (loaded weights - shared weights) / n
 *               once all peers are ready, it publishes that residual in full
 *
 * The loop trains on without syncing during the first phase. It thus never waits for another loop, which may in turn be
 * waiting for it in a collective. A peer that trains on without loading counts as holding the shared weights.
 */
export class LoadedWeights {
  readonly #components: LoadedWeightsComponents;
  readonly #config: SwarmConfig;
  readonly #whole: Range;
  #settled: Promise<void> = Promise.resolve();
  /** The steps that the loop has taken since the load. */
  #steps = 0;

  constructor(components: LoadedWeightsComponents, config: SwarmConfig) {
    this.#components = components;
    this.#config = config;
    this.#whole = { low: 0, high: config.layout.size };
  }

  /** Takes a chunk of the loop's weights. Throws TRAINING_DIVERGED. */
  upload(values: Float32Array, offset: number): void {
    requireFiniteWeights(this.#config.layout, values, offset);
    this.#components.weights.replaceHandedOut(values, offset);
  }

  /** Begins to wait for the other peers, after the last chunk. `steps` is the number of steps since the last sync. */
  begin(steps: number, signal: AbortSignal): Promise<void> {
    const { engine, partitions } = this.#components;
    this.#steps = 0;
    partitions.planWholeModel();
    partitions.flusher.addJump(this.#whole);
    this.#announce('loaded');
    this.#settled = this.#settle(engine.node.metrics.swarm.own + steps, signal);
    return this.#settled;
  }

  /**
   * Returns whether the loop may sync again. It waits only once all peers have loaded.
   *
   * @param steps The steps since the load, or null to wait for the other loops too.
   */
  async poll(steps: number | null): Promise<boolean> {
    this.#steps = steps ?? Number.POSITIVE_INFINITY;
    if (steps !== null && this.#components.status.loadPhase === 'loaded') return false;
    await this.#settled;
    return true;
  }

  async #settle(step: number, signal: AbortSignal): Promise<void> {
    const { weights, partitions } = this.#components;
    // If the others do not load, this share stands. It must not include their later training.
    await this.#takeShare();
    if (!(await this.#awaitLoads(step, signal))) return this.#announce(undefined);
    await this.#awaitUpdates(signal);
    await this.#takeShare();
    this.#announce('ready');
    await this.#awaitEndOf('loaded', signal);
    await partitions.flusher.close(signal);
    this.#announce(undefined);
    await this.#awaitEndOf('ready', signal);
    await this.#awaitUpdates(signal);
    // The loop's weights hold these updates already.
    weights.queue.drop(this.#whole);
  }

  #takeShare(): Promise<void> {
    const { engine, host, weights } = this.#components;
    return host.mutex(async () => weights.moveTowardLast(this.#whole, 1 / engine.node.split.contributing()));
  }

  /** Returns false if some peer is not going to load. */
  async #awaitLoads(step: number, signal: AbortSignal): Promise<boolean> {
    const { engine, clock } = this.#components;
    const { members } = engine.node;
    const { localSteps, passRounds } = engine.rounds.plan;
    const slack = SLACK_PASSES * localSteps * passRounds;
    const limits = new Map(members.live().map(({ name, samples }) => [name, Math.max(step, samples) + slack]));
    const hasGoneOn = (member: Member) => isFinishing(member) || member.samples > (limits.get(member.name) ?? 0);
    using patience = new Timeout(clock, PATIENCE_MS);
    for (;;) {
      const missing = members.live().filter((member) => contributes(member.status) && !phaseOf(member));
      if (missing.length === 0) return true;
      if (missing.some(hasGoneOn) || (patience.hasElapsed && this.#steps > slack)) return false;
      await sleep(clock, POLL_MS, signal);
      signal.throwIfAborted();
    }
  }

  async #awaitEndOf(phase: LoopStatus['loadPhase'], signal: AbortSignal): Promise<void> {
    const { members } = this.#components.engine.node;
    while (!signal.aborted && !members.everyLive((member) => phaseOf(member) !== phase))
      await members.changes.wait(signal);
    signal.throwIfAborted();
  }

  #awaitUpdates(signal: AbortSignal): Promise<void> {
    const { engine, clock } = this.#components;
    const { node, rounds } = engine;
    return awaitUpdates({ node, clock, rounds }, this.#config.peers, signal);
  }

  #announce(phase: LoopStatus['loadPhase']): void {
    this.#components.status.loadPhase = phase;
    this.#components.engine.node.announce();
  }
}
