import type { LookaheadFactors } from '../../src/compute/simd/simd.ts';
import type { Range } from '../../src/sum/delta.ts';
import { type TensorLayout, tensorIndexAt, tensorSlices } from '../../src/sum/tensor-layout.ts';
import type { Engine } from '../engine/engine.ts';
import type { Member } from '../membership/member.ts';
import { contributionOf } from '../replica/contribution.ts';
import { lookaheadOf } from '../replica/lookahead.ts';
import type { ReplicaCore } from '../replica/replica-core.ts';
import type { StepHistory } from '../replica/step-history.ts';
import type { StepScaling } from '../replica/step-scaling.ts';
import { type StreamConditions, StreamRule } from '../replica/stream-rule.ts';
import type { LoopFairness } from './loop-fairness.ts';
import { UpdateOverlap } from './update-overlap.ts';

export interface SyncConditions {
  readonly scaling: StepScaling;
  /** Whether the sync exchanges the whole model after one step. */
  readonly isSingleStep: boolean;
  /** See `StreamConditions`. */
  readonly mayDecay: boolean;
  /** Whether the change may be an edit that all peers have made. It is then averaged, whatever the overlap is. */
  readonly isAveraged: boolean;
}

/** See `StreamFactors`. */
export interface TensorFactors {
  readonly decay: number;
  readonly contribution: number;
  readonly lookahead: LookaheadFactors;
}

/** The factors with which the current sync adds a loop's steps to the residual, and the residual to its next weights. */
export class SyncFactors {
  readonly stream: StreamRule;
  readonly overlap: UpdateOverlap;
  members = 1;
  /** The factors of a sync that is not streamed. Those of a streamed one differ between tensors; see `within`. */
  contribution = 1;
  #lookahead: LookaheadFactors = { residual: 1, steps: 0 };
  /** The history that records the step of the sync, or null if it is not recorded. */
  history: StepHistory | null = null;
  readonly #engine: Engine;
  readonly #core: ReplicaCore;
  readonly #fairness: LoopFairness;
  readonly #layout: TensorLayout;
  /** Null unless the sync is streamed. */
  #streamed: (StreamConditions & { readonly weight: number; readonly isAveraged: boolean }) | null = null;
  /** The factors of the current sync by tensor. They must not change between its upload and its download. */
  readonly #byTensor = new Map<number, TensorFactors>();

  constructor(engine: Engine, core: ReplicaCore, fairness: LoopFairness, layout: TensorLayout) {
    this.stream = new StreamRule(layout);
    this.overlap = new UpdateOverlap(layout);
    this.#layout = layout;
    this.#fairness = fairness;
    this.#engine = engine;
    this.#core = core;
  }

  beginSync({ scaling, isSingleStep, mayDecay, isAveraged }: SyncConditions): void {
    const { localSteps, rate = 0, waits, passRounds } = this.#engine.rounds.plan;
    const members = this.#engine.node.split.contributing();
    const { history } = this.#core;
    this.members = members;
    if (isSingleStep) history?.beginStep(members, rate);
    else history?.retract();
    this.history = isSingleStep ? history : null;
    // A jump is averaged, whatever the peer's weight is.
    const weight = mayDecay ? this.#fairness.weight(scaling) : 1;
    this.#byTensor.clear();
    const { conflict } = this.#fairness;
    this.#streamed = passRounds > 1 ? { members, scaling, mayDecay, conflict, weight, isAveraged } : null;
    if (this.#streamed !== null) return;
    const rule = scaling === 'linear' ? 'mean' : 'sqrt';
    const contribution = contributionOf({ rule, scaling, members, localSteps, waits, history: this.history });
    this.contribution = weight * contribution;
    this.setLookahead(() => true);
  }

  /** Splits a range into parts that each have one set of factors. */
  *within(range: Range): Generator<Range & TensorFactors> {
    if (this.#streamed === null)
      yield { ...range, decay: 1, contribution: this.contribution, lookahead: this.#lookahead };
    else for (const { low, high } of tensorSlices(this.#layout, range)) yield { low, high, ...this.#ofTensorAt(low) };
  }

  #ofTensorAt(position: number): TensorFactors {
    const tensor = tensorIndexAt(this.#layout, position);
    if (!this.#byTensor.has(tensor)) {
      const { weight, isAveraged, ...conditions } = this.#streamed!;
      const overlap = isAveraged ? 1 : this.overlap.of(tensor);
      const { decay, contribution, lookahead } = this.stream.factors(tensor, overlap, conditions);
      const weighted = { contribution: weight * contribution, lookahead: { residual: lookahead / weight, steps: 0 } };
      this.#byTensor.set(tensor, { decay, ...weighted });
    }
    return this.#byTensor.get(tensor)!;
  }

  /** Lets this peer's residual and latest steps stand in for those of the other peers that are training. */
  setLookahead(isMissing: (member: Member) => boolean): void {
    const { node, rounds } = this.#engine;
    const others = node.members.live().filter(({ status }) => status?.state === 'training');
    const contribution = this.contribution;
    const { localSteps } = rounds.plan;
    const peers = { members: others.length + 1, missing: others.filter(isMissing).length };
    // There is no memory for earlier updates, so the delay counts as one round.
    const conditions = {
      ...peers,
      localSteps,
      contribution,
      unpublishedRounds: rounds.unpublishedRounds,
      delayRounds: 1,
      labelSkew: this.#fairness.conflict,
    };
    const { residual, inFlight, step } = lookaheadOf('in-flight', conditions, this.history);
    // The latest steps are part of the residual already. Those of a long round say less about the next one.
    this.#lookahead = {
      residual,
      steps: (contribution * (Math.max(0, inFlight - residual) + step)) / localSteps,
    };
  }
}
