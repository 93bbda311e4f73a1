import { createHash } from 'node:crypto';
import type { AccumulatorHost } from '../../../peer/accumulator/accumulator-host.ts';
import type { ReplicaWeights } from '../../../peer/accumulator/vectors/replica-weights.ts';
import type { Engine } from '../../../peer/engine/engine.ts';
import { reportOf } from '../../../peer/engine/metrics.ts';
import type { PeerReport } from '../../../peer/events/events.ts';
import { awaitUpdates, missingUpdates } from '../../../peer/sync/closing/arrivals.ts';
import type { ClosingPasses } from '../../../peer/sync/closing/closing-passes.ts';
import type { Flusher } from '../../../peer/sync/flusher.ts';
import type { Network } from '../../../protocols/network.ts';
import type { SwarmConfig } from '../../../src/config/swarm-config.ts';
import { inlinePool } from '../../../src/kernels/job-pool.ts';
import { partitionRange } from '../../../src/sum/delta.ts';
import { runInSlices } from '../../../src/support/sliced-task.ts';
import type { CreateSpool } from '../../../src/support/spool.ts';
import type { Clock } from '../../../src/system/clock.ts';
import type { SharedTensors } from '../joining/shared-tensors.ts';
import type { LoopStatusBoard } from '../loop-status.ts';
import type { LoopState } from '../storage/loop-state.ts';
import type { CompressedReplica, LoopCompression } from '../syncing/loop-compression.ts';
import type { FinalAverage } from './final-average.ts';
import { FinalModel, type Outcome } from './final-model.ts';
import { LateUpdates } from './late-updates.ts';
import { partialResult } from './partial-result.ts';
import type { TailAverage } from './tail-average.ts';
import { awaitTurn } from './turns.ts';

/** The closing passes may take this fraction of a timeout. The rest is left for the drain and the buffers. */
const CLOSING_SHARE = 0.5;

export interface LoopEndingComponents {
  readonly network: Network;
  readonly clock: Clock;
  readonly createSpool: CreateSpool;
  readonly engine: Engine;
  readonly accumulator: AccumulatorHost;
  readonly tensors: SharedTensors;
  readonly weights: ReplicaWeights;
  readonly status: LoopStatusBoard;
  readonly average: FinalAverage;
  readonly tail: TailAverage;
  readonly closing: ClosingPasses;
  readonly flusher: Flusher;
  readonly pause: () => Promise<void>;
  readonly compression: LoopCompression | null;
  readonly state: LoopState | null;
}

export interface LoopEndingInit {
  readonly config: SwarmConfig;
  readonly broadcastsBuffers: boolean;
}

/** How a run ended for one sidecar. */
export interface SidecarResult {
  readonly report: PeerReport;
  /** Whether every peer that has not exited could be reached, and holds the same model. */
  readonly isComplete: boolean;
  /** See `Outcome`. */
  readonly isMain: boolean;
  readonly bestLoss: number | null;
  /** Null unless the peer has finished with compressed weights. */
  readonly compressed: CompressedReplica | null;
}

/** Ends an own loop's run: it agrees on the final model with the other peers, and reports the result. */
export class LoopEnding {
  readonly #components: LoopEndingComponents;
  readonly #init: LoopEndingInit;

  constructor(components: LoopEndingComponents, init: LoopEndingInit) {
    this.#components = components;
    this.#init = init;
  }

  /**
   * Publishes the rest of the residual, and waits until nobody trains. The shared weights and the buffers are final
   * afterward.
   *
   * @param timeoutMs The time after which `signal` will abort, or null.
   */
  async finishTogether(signal: AbortSignal, timeoutMs: number | null): Promise<Outcome> {
    const { config, broadcastsBuffers } = this.#init;
    const { network, engine, tensors, weights, status, average, tail, closing, compression } = this.#components;
    const { node } = engine;
    const digests = tensors.finalDigests(network.self, broadcastsBuffers);
    const { isPrivate } = weights.phase;
    const late = new LateUpdates({ ...this.#components, node }, config);
    const isLate = late.isLate && !average.isPending && !isPrivate;
    const own = {
      ...digests,
      averages: average.isPending,
      hasLoadedModel: average.hasLoadedModel,
      isLate,
      isCompressed: compression !== null && !compression.isUntried,
      best: tensors.best ?? undefined,
    };
    status.final = own;
    node.announce();
    const hardMs = CLOSING_SHARE * (timeoutMs ?? Number.POSITIVE_INFINITY);
    const deliver = () => closing.run({ hardMs, hint: 'give finish a longer timeout' }, signal);
    if (isLate) void late.watch(signal);
    const close = async () => {
      await this.#components.flusher.close(signal);
      if (average.isPending || isPrivate) return;
      await this.#dropRelearned(signal);
      await deliver();
    };
    const afterTraining = async () => {
      if (late.isPending) await this.#takeBack(late, signal).then(deliver);
      if (average.isPending) await average.takeTurn(config.peers, signal).then(deliver);
      else if (tail.isPending && !isPrivate) await this.#averageTail(signal).then(deliver);
    };
    const completeness = await engine.finish({ reason: 'done', signal, close, afterTraining });
    return new FinalModel({ ...this.#components, node }, config.peers).agree(
      own,
      completeness,
      compression?.isNew ?? false,
    );
  }

  /**
   * A loop that ends more than a pass behind, as after a pause, holds steps that the others have since taken too. Its peer
   * catches up first, so that it does not add them again.
   */
  async #dropRelearned(signal: AbortSignal): Promise<void> {
    const { engine, clock, accumulator, weights, flusher } = this.#components;
    const { node, rounds } = engine;
    const { peers, layout, exchange } = this.#init.config;
    const { passRounds } = rounds.plan;
    const maxMissing = Math.max(passRounds, exchange.partitions);
    if (node.members.everyLive((member) => missingUpdates(node, member) <= maxMissing)) return;
    await awaitUpdates({ node, clock, rounds }, peers, signal, maxMissing);
    for (let index = 0; index < exchange.partitions; index++) {
      const range = partitionRange(index, exchange.partitions, layout.size);
      if (!flusher.hasJump(range)) await accumulator.mutex(async () => weights.limitByLast(range));
    }
  }

  async #takeBack(late: LateUpdates, signal: AbortSignal): Promise<void> {
    const { engine, clock, accumulator, pause } = this.#components;
    const { node, rounds } = engine;
    await awaitTurn({ node, clock, rounds }, 'isLate', this.#init.config.peers, signal);
    await accumulator.mutex(() => runInSlices(late.takeBack(), pause));
  }

  async #averageTail(signal: AbortSignal): Promise<void> {
    const { engine, clock, accumulator, tail, pause } = this.#components;
    const { node, rounds } = engine;
    await awaitUpdates({ node, clock, rounds }, this.#init.config.peers, signal);
    if (tail.isPending) await accumulator.mutex(() => runInSlices(tail.apply(), pause));
  }

  /** Writes a checkpoint after an unexpected error. Returns false if there is no state folder, or nothing sound to save. */
  async rescue(): Promise<boolean> {
    const { engine, accumulator, state } = this.#components;
    engine.rounds.stop();
    // The error may be that the pool has lost a thread.
    return state !== null && (await accumulator.check(inlinePool)).fingerprintHolds && engine.checkpoints.saveNow();
  }

  /** Announces the departure, writes the last checkpoint, and emits the final report. */
  async report(
    { isMain, bestLoss, ...outcome }: Outcome & Pick<PeerReport, 'departure' | 'missingShards'>,
    scores: Parameters<typeof reportOf>[1],
  ): Promise<SidecarResult> {
    const { engine, accumulator, tensors, closing, compression, state } = this.#components;
    const { metrics, reporter } = engine.node;
    engine.node.leave();
    const sumState = await accumulator.check();
    const compressed = outcome.model === 'own' ? null : ((await compression?.conclude()) ?? null);
    // A part of the swarm can still resume together with the rest.
    if (state !== null && outcome.model !== 'own') state.isFinished = partialResult(outcome, null) === null;
    if (sumState.fingerprintHolds) await engine.checkpoints.saveNow();
    else engine.heal(sumState);
    // The shared sum holds only the change, so the model's fingerprint also covers the initial weights.
    const model = createHash('sha256').update(tensors.regions.start!.digest).update(sumState.fingerprint);
    const fingerprint = model.digest('hex').slice(0, sumState.fingerprint.length);
    const denseBytes = Float32Array.BYTES_PER_ELEMENT * this.#init.config.layout.size;
    const rest = { ...outcome, file: null, replicaBytes: 0, denseBytes, invalidMessages: reporter.invalidMessages };
    const left = outcome.model === 'own' ? {} : { unpublished: closing.unpublished };
    const report = { ...reportOf(metrics, scores, { ...sumState, fingerprint }, rest), ...left };
    reporter.emit({ type: 'finished', report });
    const isComplete = outcome.complete && outcome.model === 'shared' && report.fingerprintHolds;
    return { report, isMain, bestLoss, compressed, isComplete };
  }
}
