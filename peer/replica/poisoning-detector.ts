import { addInUnits, type Delta } from '../../src/sum/delta.ts';
import { type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import type { BatchLosses } from './learner.ts';
import type { Replica } from './replica.ts';

/** Own samples between two looks, for each peer that is looked at: it is tried on a quarter as many, without gradients. */
const SAMPLES_A_PEER = 1024;
/** A loss so much above the usual one is looked into at once, a few rounds after the last look at the earliest. */
const JUMP = { factor: 1.5, more: 0.1, rounds: 5 };
/** A cumulative-sum test: evidence gathers in standard errors, and is enough from here on. */
const ENOUGH = 4;
/** And what one look must show, where it decides alone. */
const CERTAIN = 3;

/** Each costs one or two vectors of the model's size. */
export const MAX_WATCHED = 64;

/** What a peer has added to S. */
interface Conduct {
  /** Since the last look. */
  lately: Int32Array;
  /** Since there is evidence; null where there is none. */
  suspect: Int32Array | null;
  evidence: number;
}

/** Finds out whose updates harm the model, on samples that nobody else chooses (docs/algorithm.md, Untrusted peers). */
export class PoisoningDetector {
  readonly #replica: Replica;
  readonly #drawTrials: () => BatchLosses;
  readonly #conducts = new Map<PeerName, Conduct>();
  readonly #expelled = new Set<PeerName>();
  /** S at the last look. */
  readonly #base: Int32Array;
  readonly #weights: Float32Array;
  #samples = 0;
  #rounds = 0;
  #usualLoss: number | null = null;
  /** Of this peer and all others that are to be trusted. */
  #members = 1;

  constructor(replica: Replica, drawTrials: () => BatchLosses) {
    this.#replica = replica;
    this.#drawTrials = drawTrials;
    this.#base = replica.sum.values.slice();
    this.#weights = new Float32Array(this.#base.length);
  }

  /** An update of another peer was added to S. What comes late of an expelled one is taken back at once, and of one too many. */
  applied(origin: OriginKey, delta: Delta): void {
    const peer = peerOf(origin);
    const isOneTooMany = this.#conducts.size >= MAX_WATCHED && !this.#conducts.has(peer);
    if (this.#expelled.has(peer) || isOneTooMany) {
      this.#takeBack(delta);
      return;
    }
    const { lately } = this.#conductOf(peer);
    const { positions, offset, values } = delta;
    for (let k = 0; k < values.length; k++) lately[positions === null ? offset + k : positions[k]!]! += values[k]!;
  }

  /** S has been replaced. */
  moved(): void {
    for (const conduct of this.#conducts.values()) conduct.lately.fill(0);
    this.#base.set(this.#replica.sum.values);
  }

  /**
   * Takes back what these peers have added since they are suspected, where the model is better without: each of the others does its
   * share, in `residual`.
   */
  async expel(peers: readonly PeerName[], members: number): Promise<void> {
    this.#members = members;
    for (const peer of peers) {
      const conduct = this.#conducts.get(peer);
      this.#conducts.delete(peer);
      this.#expelled.add(peer);
      if (conduct === undefined) continue;
      const added = conduct.lately.map((value, i) => value + (conduct.suspect?.[i] ?? 0));
      if (await this.#harms(added)) this.#takeBack({ positions: null, offset: 0, values: added });
    }
  }

  /** Looks at the others where it is time to. Tells who does harm, all of them; null where it did not look. */
  async ended(round: { readonly loss: number; readonly samples: number }): Promise<readonly PeerName[] | null> {
    const usual = this.#usualLoss ?? round.loss;
    const jumps = round.loss > JUMP.factor * usual + JUMP.more;
    this.#usualLoss = 0.9 * usual + 0.1 * round.loss;
    this.#samples += round.samples;
    this.#rounds++;
    const isDue = this.#samples >= SAMPLES_A_PEER * (1 + this.#conducts.size);
    if (!isDue && !(jumps && this.#rounds >= JUMP.rounds)) return null;
    [this.#samples, this.#rounds] = [0, 0];
    await this.#look();
    return [...this.#conducts].flatMap(([peer, { evidence }]) => (evidence > ENOUGH ? [peer] : []));
  }

  /** Whether S were better without these values. */
  async #harms(added: Int32Array): Promise<boolean> {
    const trials = this.#drawTrials();
    const { values } = this.#replica.sum;
    const as = await this.#losses(trials, values);
    const without = await this.#losses(trials, values, added, -1);
    return certainty(as.map((loss, trial) => loss - without[trial]!)) > CERTAIN;
  }

  async #look(): Promise<void> {
    const trials = this.#drawTrials();
    const without = await this.#losses(trials, this.#base);
    const gains = new Map<PeerName, number>();
    for (const [peer, { lately }] of this.#conducts) {
      if (lately.every((value) => value === 0)) continue;
      const losses = await this.#losses(trials, this.#base, lately, 1);
      gains.set(peer, certainty(losses.map((loss, trial) => without[trial]! - loss)));
    }
    const usual = median([...gains.values()]);
    // Where the others help much, so must each. Late in a run all may overshoot a little, and nobody is to blame.
    const least = Math.max(Math.min(0, usual - 1), usual / 4 - 1);
    for (const [peer, gain] of gains) {
      const conduct = this.#conducts.get(peer)!;
      conduct.evidence = Math.max(0, conduct.evidence + least - gain);
      if (conduct.evidence === 0) conduct.suspect = null;
      else conduct.suspect = conduct.suspect?.map((value, i) => value + conduct.lately[i]!) ?? conduct.lately.slice();
    }
    this.moved();
  }

  /** Of a model in fixed point, with so many times the change. */
  #losses(trials: BatchLosses, values: Int32Array, change = values, times = 0): Promise<number[]> {
    const { unit } = this.#replica;
    for (let i = 0; i < values.length; i++) this.#weights[i] = (values[i]! + times * change[i]!) * unit;
    return trials(this.#weights);
  }

  #takeBack(delta: Delta): void {
    const { residual, unit } = this.#replica;
    addInUnits(residual, delta, -unit / this.#members);
  }

  #conductOf(peer: PeerName): Conduct {
    let conduct = this.#conducts.get(peer);
    if (conduct === undefined) {
      conduct = { lately: new Int32Array(this.#base.length), suspect: null, evidence: 0 };
      this.#conducts.set(peer, conduct);
    }
    return conduct;
  }
}

/** How many standard errors the mean lies above 0. */
function certainty(values: readonly number[]): number {
  const mean = values.reduce((sum, value) => sum + value, 0) / values.length;
  const squares = values.reduce((sum, value) => sum + (value - mean) ** 2, 0);
  return mean / (Math.sqrt(squares / (values.length - 1) / values.length) + Number.EPSILON);
}

function median(values: number[]): number {
  return values.sort((a, b) => a - b)[values.length >> 1] ?? 0;
}
