import type { LookaheadFactors } from '../../src/compute/simd/simd.ts';
import type { Engine } from '../engine/engine.ts';
import type { Member } from '../membership/member.ts';
import { contributionOf } from '../replica/contribution.ts';
import { lookaheadOf } from '../replica/lookahead.ts';
import type { ReplicaCore } from '../replica/replica-core.ts';
import type { StepHistory } from '../replica/step-history.ts';
import type { StepScaling } from '../replica/step-scaling.ts';
import { StreamRule } from '../replica/stream-rule.ts';
import type { LoopFairness } from './loop-fairness.ts';

export interface SyncConditions {
  readonly scaling: StepScaling;
  /** Whether the sync exchanges the whole model after one step. */
  readonly isSingleStep: boolean;
  /** See `StreamConditions`. */
  readonly mayDecay: boolean;
}

/** The factors with which the current sync adds a loop's steps to the residual, and the residual to its next weights. */
export class SyncFactors {
  readonly stream = new StreamRule();
  members = 1;
  contribution = 1;
  decay = 1;
  lookahead: LookaheadFactors = { residual: 1, steps: 0 };
  /** The history that records the step of the sync, or null if it is not recorded. */
  history: StepHistory | null = null;
  readonly #engine: Engine;
  readonly #core: ReplicaCore;
  readonly #fairness: LoopFairness;

  constructor(engine: Engine, core: ReplicaCore, fairness: LoopFairness) {
    this.#fairness = fairness;
    this.#engine = engine;
    this.#core = core;
  }

  beginSync({ scaling, isSingleStep, mayDecay }: SyncConditions): void {
    const { localSteps, rate = 0, waits, passRounds, density } = this.#engine.rounds.plan;
    const members = this.#engine.node.split.contributing();
    const { history } = this.#core;
    this.members = members;
    if (isSingleStep) history?.beginStep(members, rate);
    else history?.retract();
    this.history = isSingleStep ? history : null;
    // A jump is averaged, whatever the peer's weight is.
    const weight = mayDecay ? this.#fairness.weight(scaling) : 1;
    if (passRounds > 1) {
      const { contribution, decay, lookahead } = this.stream.factors({ members, scaling, density, mayDecay });
      this.contribution = weight * contribution;
      this.decay = decay;
      this.lookahead = { residual: lookahead / weight, steps: 0 };
      return;
    }
    const rule = scaling === 'linear' ? 'mean' : 'sqrt';
    const contribution = contributionOf({ rule, scaling, members, localSteps, waits, history: this.history });
    this.contribution = weight * contribution;
    this.decay = 1;
    this.setLookahead(() => true);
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
      labelSkew: this.#fairness.conflict.level,
    };
    const { residual, inFlight, step } = lookaheadOf('in-flight', conditions, this.history);
    // The latest steps are part of the residual already. Those of a long round say less about the next one.
    this.lookahead = {
      residual,
      steps: (contribution * (Math.max(0, inFlight - residual) + step)) / localSteps,
    };
  }
}
