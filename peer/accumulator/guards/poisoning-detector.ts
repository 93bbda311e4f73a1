import type { Delta } from '../../../src/sum/delta.ts';
import { type OriginKey, type PeerName, peerOf } from '../../../src/sum/origin.ts';
import { configError } from '../../../src/support/errors.ts';
import type { Accumulator } from '../vectors/accumulator.ts';
import type { BatchLosses, LossProbe } from './loss-probe.ts';

/**
 * The number of training samples between checks, per monitored peer. Checking one peer costs forward passes over a
 * quarter of that number.
 */
const SAMPLES_PER_PEER = 1024;
/** After a new peer's first update, the interval falls to this fraction of the usual one, and doubles with each check. */
const FIRST_INTERVAL_SHARE = 1 / 8;
/** A loss above `factor * average + margin` triggers an early check, at least `rounds` rounds after the last one. */
const LOSS_SPIKE = { factor: 1.5, margin: 0.1, rounds: 5 };
/** The threshold of the cumulative sum (CUSUM) test, in standard errors. */
const EVIDENCE_THRESHOLD = 4;
/**
 * After the first checks, one check adds at most this much evidence, and then brings the next one forward. An honest
 * peer's updates sometimes do a little harm, which all other peers measure alike.
 */
const MAX_EVIDENCE_PER_CHECK = 2.5;
/** The threshold, in standard errors, for a decision that rests on a single check. */
const SINGLE_CHECK_THRESHOLD = 3;

/** The maximum number of peers to watch. Each needs one or two vectors of the model's size. */
export const MAX_WATCHED = 64;

/** What one peer has added to the shared sum, and the evidence that it is harmful. */
interface PeerRecord {
  /** The sum of the peer's updates since the last check. */
  recent: Int32Array;
  /** The sum of the peer's updates since `evidence` became positive, or null while it is zero. */
  suspect: Int32Array | null;
  evidence: number;
}

/**
 * Detects peers whose updates harm the model, by testing the updates on local samples that an attacker cannot choose.
 * See docs/concepts/security.md.
 */
export class PoisoningDetector {
  readonly #accumulator: Accumulator;
  readonly #drawTrials: () => BatchLosses;
  readonly #records = new Map<PeerName, PeerRecord>();
  readonly #expelled = new Set<PeerName>();
  /** The shared sum at the last check. */
  readonly #base: Int32Array;
  readonly #weights: Float32Array;
  #samples = 0;
  #rounds = 0;
  #intervalShare = FIRST_INTERVAL_SHARE;
  #usualLoss: number | null = null;
  /** The number of contributing peers, including this one. */
  #members = 1;

  constructor(accumulator: Accumulator, drawTrials: () => BatchLosses) {
    this.#accumulator = accumulator;
    this.#drawTrials = drawTrials;
    this.#base = accumulator.copySum().values;
    this.#weights = new Float32Array(this.#base.length);
  }

  /** Records a received update. If its sender was expelled or exceeds `MAX_WATCHED`, reverts the update instead. */
  applied(origin: OriginKey, delta: Delta): void {
    const peer = peerOf(origin);
    const isOneTooMany = this.#records.size >= MAX_WATCHED && !this.#records.has(peer);
    if (this.#expelled.has(peer) || isOneTooMany) {
      this.#revert(delta);
      return;
    }
    const { recent } = this.#recordOf(peer);
    const { positions, offset, values } = delta;
    for (let k = 0; k < values.length; k++) recent[offset + (positions === null ? k : positions[k]!)]! += values[k]!;
  }

  /** Makes the current shared sum the base of the next check. Call it after the shared sum is replaced. */
  rebase(): void {
    for (const record of this.#records.values()) record.recent.fill(0);
    this.#accumulator.copySum(this.#base);
  }

  /**
   * Reverts the updates that these peers made while under suspicion, if the model is better without them. Each
   * remaining peer subtracts an equal part from its residual.
   */
  async expel(peers: readonly PeerName[], members: number): Promise<void> {
    this.#members = members;
    for (const peer of peers) {
      const record = this.#records.get(peer);
      this.#records.delete(peer);
      this.#expelled.add(peer);
      if (record === undefined) continue;
      const added = record.recent.map((value, i) => value + (record.suspect?.[i] ?? 0));
      if (await this.#harms(added)) this.#revert({ positions: null, offset: 0, values: added });
    }
  }

  /** Records a round, and returns whether a check is due. */
  onRoundEnd(round: { readonly loss: number; readonly samples: number }): boolean {
    const usual = this.#usualLoss ?? round.loss;
    const isSpike = round.loss > LOSS_SPIKE.factor * usual + LOSS_SPIKE.margin;
    this.#usualLoss = 0.9 * usual + 0.1 * round.loss;
    this.#samples += round.samples;
    this.#rounds++;
    const interval = this.#intervalShare * SAMPLES_PER_PEER * (1 + this.#records.size);
    return this.#samples >= interval || (isSpike && this.#rounds >= LOSS_SPIKE.rounds);
  }

  /** Tests the updates since the last check, and returns all harmful peers. */
  async findHarmful(): Promise<readonly PeerName[]> {
    this.#samples = 0;
    this.#rounds = 0;
    const needsSecondCheck = await this.#check();
    this.#intervalShare = needsSecondCheck ? FIRST_INTERVAL_SHARE : Math.min(1, 2 * this.#intervalShare);
    return [...this.#records].flatMap(([peer, { evidence }]) => (evidence > EVIDENCE_THRESHOLD ? [peer] : []));
  }

  /** Returns whether removing `added` from the shared sum lowers the loss significantly. */
  async #harms(added: Int32Array): Promise<boolean> {
    const trials = this.#drawTrials();
    const { values } = this.#accumulator.copySum();
    const current = await this.#losses(trials, values);
    const without = await this.#losses(trials, values, added, -1);
    return tStatistic(current.map((loss, trial) => loss - without[trial]!)) > SINGLE_CHECK_THRESHOLD;
  }

  /** Returns whether the evidence against some peer was capped. */
  async #check(): Promise<boolean> {
    const trials = this.#drawTrials();
    const without = await this.#losses(trials, this.#base);
    const gains = new Map<PeerName, number>();
    for (const [peer, { recent }] of this.#records) {
      if (recent.every((value) => value === 0)) continue;
      const losses = await this.#losses(trials, this.#base, recent, 1);
      gains.set(peer, tStatistic(losses.map((loss, trial) => without[trial]! - loss)));
    }
    const usual = median([...gains.values()]);
    // The threshold is relative to the median peer's gain. Late in a run, every peer's updates may raise the loss
    // slightly, and that must not count as evidence.
    const harmless = Math.min(0, usual - 1);
    // In a short interval, a peer that has only just started has contributed too little to match the others.
    const least = this.#intervalShare < 1 ? harmless : Math.max(harmless, usual / 4 - 1);
    const most = this.#intervalShare < 1 ? Number.POSITIVE_INFINITY : MAX_EVIDENCE_PER_CHECK;
    for (const [peer, gain] of gains) {
      const record = this.#records.get(peer)!;
      record.evidence = Math.max(0, record.evidence + Math.min(most, least - gain));
      if (record.evidence === 0) record.suspect = null;
      else record.suspect = record.suspect?.map((value, i) => value + record.recent[i]!) ?? record.recent.slice();
    }
    this.rebase();
    return [...gains.values()].some((gain) => least - gain > most);
  }

  /** Returns the losses at the fixed-point weights `values + times * change`. */
  #losses(trials: BatchLosses, values: Int32Array, change = values, times = 0): Promise<number[]> {
    const { unit } = this.#accumulator;
    for (let i = 0; i < values.length; i++) this.#weights[i] = (values[i]! + times * change[i]!) * unit;
    return trials(this.#weights);
  }

  #revert(delta: Delta): void {
    this.#accumulator.accumulateUpdate(delta, -1 / this.#members);
  }

  #recordOf(peer: PeerName): PeerRecord {
    let record = this.#records.get(peer);
    if (record === undefined) {
      record = { recent: new Int32Array(this.#base.length), suspect: null, evidence: 0 };
      this.#records.set(peer, record);
      this.#intervalShare = FIRST_INTERVAL_SHARE;
    }
    return record;
  }
}

/** Creates the detector of a learner. Throws CONFIG_INVALID if it has no probe. */
export function createPoisoningDetector(accumulator: Accumulator, probe: LossProbe | null): PoisoningDetector {
  if (probe !== null) return new PoisoningDetector(accumulator, () => probe.trials());
  throw configError(
    'exchange.untrusted',
    "the learner has no way to test other peers' updates",
    'add a `lossProbe` to the learner, or set exchange.untrusted to false',
  );
}

/** Returns the mean of `values` divided by its standard error. */
function tStatistic(values: readonly number[]): number {
  const mean = values.reduce((sum, value) => sum + value, 0) / values.length;
  const squares = values.reduce((sum, value) => sum + (value - mean) ** 2, 0);
  return mean / (Math.sqrt(squares / (values.length - 1) / values.length) + Number.EPSILON);
}

function median(values: number[]): number {
  return values.sort((a, b) => a - b)[values.length >> 1] ?? 0;
}
