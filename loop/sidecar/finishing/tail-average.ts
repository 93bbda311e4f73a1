import type { AccumulatorHost } from '../../../peer/accumulator/accumulator-host.ts';
import type { Engine } from '../../../peer/engine/engine.ts';
import type { Member } from '../../../peer/membership/member.ts';
import { SKEWED_LABELS } from '../../../peer/planner/label-skew.ts';
import { missingUpdates } from '../../../peer/sync/closing/arrivals.ts';
import type { Fairness } from '../../../peer/sync/fairness.ts';
import type { LearningRule } from '../../../peer/sync/rule/learning-rule.ts';
import { decodeFrame, decodeUpdate } from '../../../protocols/updates/frame.ts';
import { entriesBefore, extentOf } from '../../../src/codecs/gaps.ts';
import type { Delta } from '../../../src/sum/delta.ts';
import { type TensorLayout, tensorIndexAt, tensorSlices } from '../../../src/sum/tensor-layout.ts';
import type { SlicedTask } from '../../../src/support/sliced-task.ts';
import type { CreateSpool, Spool } from '../../../src/support/spool.ts';
import type { LoopStatusBoard } from '../loop-status.ts';

/** The shared weights are averaged over this many passes. An oscillation takes two or three. */
const AVERAGED_PASSES = 4;
/** If peers train on for more passes than this after another has finished, nothing is averaged. */
const MAX_LATE_PASSES = 12;
/** With a steady learning rate, the updates of a pass have at least this fraction of their mean energy. */
const STEADY_ENERGY = 0.5;

export interface TailAverageComponents {
  readonly engine: Engine;
  readonly host: AccumulatorHost;
  readonly status: LoopStatusBoard;
  readonly fairness: Fairness;
  readonly rule: LearningRule;
  readonly createSpool: CreateSpool;
}

/** Frames on disk, each with the swarm's step count when it was applied. */
interface Journal {
  readonly spool: Spool;
  frames: { readonly step: number; readonly from: number; readonly to: number }[];
}

/** The steps of the swarm over which the shared weights are averaged, and how much that counts. */
interface Window {
  readonly first: number;
  readonly last: number;
  /** The step count beyond which the window is out of date. */
  readonly expiry: number;
  readonly strength: number;
}

/**
 * With non-IID shards, the shared weights move toward whichever peer has published last. The final model is then their
 * mean over the last passes in which all peers trained.
 *
 * The peer with the lowest shard publishes the whole difference. The peers' updates are large and mostly cancel, so if
 * each took back its own, the least disagreement about the window would outweigh the oscillation.
 */
export class TailAverage {
  readonly #components: TailAverageComponents;
  readonly #layout: TensorLayout;
  /** The older and the newer journal. The older one is reused once the newer one covers a window. */
  #journals: readonly [Journal, Journal] | null = null;
  /** Null until a peer has finished. */
  #window: Window | null = null;
  #adoptions = 0;
  /** The peers that were lost, until they have returned and their updates have arrived. */
  readonly #away = new Set<Member>();
  /** The last step of the swarm at which such updates were still arriving. A mean would take them back. */
  #reunionStep = Number.NEGATIVE_INFINITY;

  constructor(components: TailAverageComponents, layout: TensorLayout) {
    this.#components = components;
    this.#layout = layout;
  }

  /** Whether this peer has something to average. Peers that have loaded their final weights keep those. */
  get isPending(): boolean {
    const { engine, host } = this.#components;
    const hasFrames = this.#journals?.some(({ frames }) => frames.length > 0) ?? false;
    const keepsTraining = ({ status }: Member) => !status?.loop?.final?.averages;
    const isIntact =
      hasFrames && host.adoptions === this.#adoptions && this.#currentWindow().first >= this.#reunionStep;
    return isIntact && engine.node.members.everyLive(keepsTraining);
  }

  /** Call with each update that is added to the shared sum, whichever peer it comes from. */
  record(frame: Uint8Array): void {
    const { engine, host, createSpool } = this.#components;
    const step = engine.node.metrics.swarm.samples();
    this.#watchReunion(step);
    const { first, expiry, strength } = this.#currentWindow();
    const isOff = strength === 0 || step > expiry || !this.#isLeader;
    // After a snapshot, the recorded updates may no longer be in the shared sum.
    if (isOff || host.adoptions !== this.#adoptions) for (const journal of this.#journals ?? []) journal.frames = [];
    this.#adoptions = host.adoptions;
    if (isOff) return;
    const emptyJournal = (): Journal => ({ spool: createSpool(), frames: [] });
    let [older, newer] = this.#journals ?? [emptyJournal(), emptyJournal()];
    if (this.#window === null && (newer.frames[0]?.step ?? step) <= first)
      [older, newer] = [newer, { spool: older.spool, frames: [] }];
    const from = newer.frames.at(-1)?.to ?? 0;
    newer.spool.set(frame, from);
    newer.frames.push({ step, from, to: from + frame.length });
    this.#journals = [older, newer];
  }

  /** Call once all peers have published their training. It changes the residual so that publishing it leads to the mean. */
  *apply(): SlicedTask {
    const { accumulator } = this.#components.host;
    const { strength } = this.#currentWindow();
    // What only one peer trains does not oscillate, nor does a table, whose latest rows the mean would take back.
    const shares = this.#layout.tensors.map((_, tensor) => strength * this.#components.rule.overlapOf(tensor));
    const oscillation = yield* this.#remainingOscillation();
    for (const { fraction, delta } of this.#updates()) {
      const weight = fraction > 1 ? 1 : oscillation * weightBefore(fraction);
      for (const [tensor, part] of partsByTensor(delta, this.#layout))
        accumulator.accumulateUpdate(part, -weight * shares[tensor]!);
      yield;
    }
  }

  /**
   * Returns how much of the oscillation is left at the end of the window, from 0 to 1. If the learning rate decays to
   * zero, the weights settle by themselves, and their mean would undo that.
   */
  *#remainingOscillation(): SlicedTask<number> {
    let [lastPass, total] = [0, 0];
    for (const { fraction, delta } of this.#updates()) {
      if (fraction > 1) break;
      const energy = delta.values.reduce((sum, value) => sum + value * value, 0);
      total += energy;
      if (fraction > 1 - 1 / AVERAGED_PASSES) lastPass += energy;
      yield;
    }
    return total === 0 ? 1 : Math.min(1, (AVERAGED_PASSES * lastPass) / total / STEADY_ENERGY);
  }

  /** Yields the updates since the start of the window, each with the fraction of the window that had passed. */
  *#updates(): Generator<{ readonly fraction: number; readonly delta: Delta }> {
    const { unit } = this.#components.host.accumulator;
    const { first, last } = this.#currentWindow();
    for (const { spool, frames } of this.#journals ?? []) {
      for (const { step, from, to } of frames.filter(({ step }) => step > first)) {
        const frame = decodeFrame(spool.subarray(from, to), { layout: this.#layout, nowMs: 0 });
        yield { fraction: (step - first) / (last - first), delta: decodeUpdate(frame, this.#layout, unit) };
      }
    }
  }

  #watchReunion(step: number): void {
    const { node, rounds } = this.#components.engine;
    for (const member of node.split.unreachable()) this.#away.add(member);
    for (const member of this.#away) {
      if (!member.live) continue;
      this.#reunionStep = step;
      if (missingUpdates(node, member) <= rounds.plan.passRounds) this.#away.delete(member);
    }
  }

  get #isLeader(): boolean {
    const { members, shard, metrics } = this.#components.engine.node;
    return members.everyLive(({ name, status }) => {
      const order = (status?.shard ?? Number.POSITIVE_INFINITY) - shard.number;
      return order > 0 || (order === 0 && name > metrics.network.self);
    });
  }

  /** The window ends now, or when the first peer finished. */
  #currentWindow(): Window {
    const { engine, status } = this.#components;
    const hasAnyFinished = status.final !== null || engine.node.members.live().some((each) => each.status?.loop?.final);
    this.#window = hasAnyFinished ? (this.#window ?? this.#windowUpToNow()) : null;
    return this.#window ?? this.#windowUpToNow();
  }

  #windowUpToNow(): Window {
    const { engine, fairness } = this.#components;
    const { passRounds, localSteps } = engine.rounds.plan;
    const members = engine.node.split.contributing();
    const last = engine.node.metrics.swarm.samples();
    const oscillation = members > 1 ? Math.min(1, fairness.oscillation(engine.rounds.plan) / SKEWED_LABELS) : 0;
    return {
      first: last - AVERAGED_PASSES * passRounds * localSteps * members,
      last,
      expiry: last + MAX_LATE_PASSES * passRounds * localSteps * (members - 1),
      // A window without a whole pass of each peer holds no oscillation. It would only take back the slowest peer's
      // latest update.
      strength: oscillation > 0 && AVERAGED_PASSES * fairness.slowestSpeed >= 1 ? oscillation : 0,
    };
  }
}

/** Returns the weight of the window up to this fraction of it. It tapers, so that either end hardly counts. */
function weightBefore(fraction: number): number {
  return fraction ** 2 * (3 - 2 * fraction);
}

/** Splits an update by the index of the tensor. */
function* partsByTensor(delta: Delta, layout: TensorLayout): Generator<[number, Delta]> {
  const { positions, offset, values } = delta;
  for (const { low, high } of tensorSlices(layout, extentOf(delta))) {
    const [from, to] = [entriesBefore(delta, low), entriesBefore(delta, high)];
    const place = positions === null ? { positions, offset: low } : { positions: positions.subarray(from, to), offset };
    yield [tensorIndexAt(layout, low), { ...place, values: values.subarray(from, to) }];
  }
}
