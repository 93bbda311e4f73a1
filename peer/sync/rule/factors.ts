import { lerp } from '../../../src/support/lerp.ts';
import type { StepScaling } from '../../replica/step-scaling.ts';

/** Up to this many peers, each one adds as much to the sum as the first. */
export const LINEAR_PEERS = 4;
/** Beyond this many, the knee no longer falls, and the lookahead grows only with the staleness. */
const MAX_DAMPED_PEERS = 16;
/** The gain is halved if the peers beyond `LINEAR_PEERS` together take this many steps in a pass. */
const HALVING_STEPS = { adaptive: 330, linear: 2000 };
/** A change's own top directions take some of the rest with them, so its gain is above 1. */
const GAIN = 1.3;
const KNEE = 3;
const MUON_KNEE = 0.6;
const DECAY = 0.95;
const LOOKAHEAD = 0.5;
/** The lookahead grows with this power of the number of peers. */
const LOOKAHEAD_POWER = 0.6;

export interface Swarm {
  /** See `effectivePeers`. */
  readonly peers: number;
  /** The steps of the block's last pass. */
  readonly steps: number;
  /** How many updates the residual's energy would fill. */
  readonly backlog: number;
  /** See `fairWeight`. */
  readonly weight: number;
  readonly scaling: StepScaling;
}

/** The factors of a block whose rows all peers train. Each special case is a method that modifies them. See README.md. */
export class Factors {
  /** The factor on the whole change. */
  weight: number;
  /** The factor on what is not dominant. */
  gain: number;
  /** The factor on the dominant part, as a multiple of the row's share. */
  dominantGain = 1;
  /** A direction with this multiple of the mean energy is half dominant. */
  knee: number;
  /** The fraction of the residual that a sync keeps, so that old noise is forgotten. */
  decay = DECAY;
  /** The multiple of the residual that a replica adds to the shared weights. */
  lookahead = LOOKAHEAD;
  /** Added to that in a large swarm, whose sum would overshoot if every replica learned its unpublished steps again. */
  extraLookahead: number;
  /** How far the sum becomes a mean. This and the following fields range from 0 to 1. */
  averaging = 0;
  /** How far the residual stands in for those of all peers. */
  consensus = 0;
  /** How far the residual is hidden from the replica. */
  hiding = 0;
  /** How far all directions count as dominant. */
  dominance = 0;
  readonly #damped: number;
  /** Sparse updates damp the sum too. Where a higher knee cannot make up for that, this `dominantGain` does. */
  readonly #sparsityGain: number;

  constructor({ peers, steps, backlog, weight, scaling }: Swarm) {
    this.#damped = Math.min(peers, MAX_DAMPED_PEERS);
    const sparsity = Math.max(1, backlog * Math.min(1, LINEAR_PEERS / this.#damped));
    this.#sparsityGain = Math.sqrt(sparsity);
    this.weight = weight;
    this.knee = KNEE / (this.#damped / sparsity);
    const staleness = (Math.max(0, peers - LINEAR_PEERS) * steps) / HALVING_STEPS[scaling];
    // With the longest passes, the sum is that of `LINEAR_PEERS` peers, and the others only reduce its noise.
    const most = Math.max(1, peers / LINEAR_PEERS);
    this.gain = GAIN / Math.min(most, 1 + staleness ** 2);
    const growth = Math.min(most, 1 + staleness) * (this.#damped / LINEAR_PEERS) ** LOOKAHEAD_POWER;
    this.extraLookahead = LOOKAHEAD * Math.max(0, growth - 1);
  }

  /** An orthogonalized step is as long in its gradient's weak directions as in the strong ones. */
  forMuon(): void {
    this.gain /= GAIN;
    this.knee = MUON_KNEE / this.#damped;
    this.dominantGain = this.#sparsityGain;
  }

  /** See `SyncConditions` for the arguments, which are 0 for IID shards. */
  forNonIidShards(conflict: number, swing: number): void {
    this.gain = lerp(this.gain, 1, conflict);
    this.dominantGain = lerp(this.dominantGain, this.#sparsityGain, conflict);
    this.extraLookahead *= 1 - conflict;
    this.hiding = conflict;
    this.dominance = conflict - swing;
  }

  /** No other peer would learn a rare row in this one's place, so its residual is neither hidden nor forgotten. */
  forTable(): void {
    this.gain = this.decay = this.lookahead = 1;
    this.dominantGain = this.#sparsityGain;
    this.hiding = this.extraLookahead = 0;
  }

  /** The whole change is dominant, as in a vector. */
  withoutDirections(): void {
    this.gain = this.dominantGain = 1;
    this.extraLookahead = 0;
  }

  /** See `Agreement` for the arguments, which are 0 for ordinary steps. */
  forCommonChange(correlation: number, consensus: number, surge: number): void {
    this.averaging = Math.max(correlation, surge);
    this.consensus = Math.max(correlation, consensus);
  }

  /** An edit has to arrive exactly once. See `SyncedBlock`. */
  forEdit(isEdit: boolean, holdsEdit: boolean): void {
    this.hiding = 0;
    if (isEdit) this.weight = 1;
    if (holdsEdit) this.decay = 1;
  }
}
