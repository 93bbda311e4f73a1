import type { Network, Traffic } from '../../protocols/network.ts';
import type { Inbox } from '../feeds/inbox.ts';
import type { RoundOutput } from '../replica/hosts/replica-host.ts';

/** The time constant of the moving averages. */
const MEMORY_MS = 3_000;
/** Gossip needs a longer time constant. Its rounds are long, and subscriptions come in waves 10 to 20 s apart. */
const GOSSIP_MEMORY_MS = 30_000;
/** With gossip, this many initial measurements are skipped, because they include one-time subscription traffic. */
const GOSSIP_WARMUP_DECISIONS = 2;

/** Statistics of the rounds since the last decision. */
export interface RoundStatistics {
  readonly stepMs: number;
  /** The time per round outside the local steps, including evaluations. */
  readonly restMs: number;
  /** The outgoing rate of all traffic. */
  readonly sentBytesPerSecond: number;
  /** The recent outgoing rate of all traffic other than updates. */
  readonly otherBytesPerSecond: number;
  /** The recent ratio of actual to predicted frame size. */
  readonly length: number;
  /** The recent ratio of update bytes sent to bytes published, or null if it is unknown. */
  readonly copies: number | null;
  readonly residualShare: number;
  readonly residualMs: number;
}

interface Metered {
  readonly network: Pick<Network, 'traffic'>;
  readonly inbox: Pick<Inbox, 'acceptedBytes'>;
}

/**
 * Measures round times and egress between the controller's decisions.
 *
 * With gossip, the relay load is balanced only in the long run. The meter then uses this peer's ingress as an estimate
 * of the average egress, since every byte that is sent is also received.
 */
export class RoundMeter {
  readonly #network: Metered['network'];
  readonly #inbox: Metered['inbox'];
  rounds = 0;
  #localSteps = 0;
  #computeMs = 0;
  #residualShares = 0;
  #residualMs = 0;
  #publishedBytes = 0;
  #predictedBytes = 0;
  /** The traffic counters at the last decision. */
  #traffic: Traffic;
  #acceptedBytes: number;
  readonly #gossips: boolean;
  /** The number of initial measurements that remain to be skipped. */
  #warmupLeft: number;
  readonly #lengths: DecayingRatio;
  readonly #copies = new DecayingRatio(MEMORY_MS);
  readonly #others: DecayingRatio;

  constructor({ network, inbox }: Metered, gossips: boolean) {
    this.#network = network;
    this.#inbox = inbox;
    this.#traffic = network.traffic();
    this.#acceptedBytes = inbox.acceptedBytes;
    this.#gossips = gossips;
    this.#warmupLeft = gossips ? GOSSIP_WARMUP_DECISIONS : 0;
    this.#lengths = new DecayingRatio(gossips ? GOSSIP_MEMORY_MS : MEMORY_MS);
    this.#others = new DecayingRatio(gossips ? GOSSIP_MEMORY_MS : MEMORY_MS);
  }

  /** Starts counting bytes from now. */
  begin(): void {
    this.#traffic = this.#network.traffic();
    this.#acceptedBytes = this.#inbox.acceptedBytes;
  }

  /** Records a round. `predictedBytes` is the size that its frame was predicted to have. */
  ended({ localSteps, computeMs, residualShare, residualMs, frame }: RoundOutput, predictedBytes: number): void {
    this.rounds++;
    this.#localSteps += localSteps;
    this.#computeMs += computeMs;
    this.#residualShares += residualShare;
    this.#residualMs += residualMs;
    this.#publishedBytes += frame?.bytes.length ?? 0;
    this.#predictedBytes += predictedBytes;
  }

  /** Returns and resets the statistics. At least one round must have ended since the last call. */
  take(elapsedMs: number, blockedMs: number): RoundStatistics {
    const sentBytes = this.#weigh(elapsedMs);
    // Assume at least one millisecond per round, in case the clock is coarse.
    const activeMs = Math.max(this.rounds, elapsedMs - blockedMs);
    const seen = {
      stepMs: this.#computeMs / this.#localSteps,
      restMs: Math.max(0, activeMs - this.#computeMs) / this.rounds,
      sentBytesPerSecond: (1000 * sentBytes) / elapsedMs,
      otherBytesPerSecond: 1000 * (this.#others.value ?? 0),
      length: this.#lengths.value!,
      copies: this.#copies.value,
      residualShare: this.#residualShares / this.rounds,
      residualMs: this.#residualMs / this.rounds,
    };
    this.begin();
    this.#publishedBytes = 0;
    this.#predictedBytes = 0;
    this.rounds = 0;
    this.#localSteps = 0;
    this.#computeMs = 0;
    this.#residualShares = 0;
    this.#residualMs = 0;
    return seen;
  }

  /** Updates the moving averages, and returns the number of bytes sent since the last decision. */
  #weigh(elapsedMs: number): number {
    const { bytesSent, bytesReceived, sentByKind } = this.#network.traffic();
    const sentBytes = bytesSent - this.#traffic.bytesSent;
    this.#lengths.add(this.#publishedBytes, this.#predictedBytes, elapsedMs);
    if (this.#warmupLeft > 0) {
      this.#warmupLeft--;
    } else if (this.#gossips) {
      const othersUpdates = this.#inbox.acceptedBytes - this.#acceptedBytes - this.#publishedBytes;
      this.#others.add(bytesReceived - this.#traffic.bytesReceived - othersUpdates, elapsedMs, elapsedMs);
    } else {
      const updateBytes = sentByKind.updates - this.#traffic.sentByKind.updates;
      this.#copies.add(updateBytes, this.#publishedBytes, elapsedMs);
      this.#others.add(sentBytes - updateBytes, elapsedMs, elapsedMs);
    }
    return sentBytes;
  }
}

/**
 * The ratio of two exponentially decaying sums. Unlike a mean of ratios, it stays accurate if the numerator and the
 * denominator are counted at different times.
 */
export class DecayingRatio {
  readonly #memoryMs: number;
  #dividend = 0;
  #divisor = 0;

  constructor(memoryMs: number) {
    this.#memoryMs = memoryMs;
  }

  /** @param elapsedMs The time since the previous call. */
  add(dividend: number, divisor: number, elapsedMs: number): void {
    const kept = Math.exp(-elapsedMs / this.#memoryMs);
    this.#dividend = kept * this.#dividend + dividend;
    this.#divisor = kept * this.#divisor + divisor;
  }

  /** The ratio, or null while the denominator is zero. */
  get value(): number | null {
    return this.#divisor > 0 ? this.#dividend / this.#divisor : null;
  }
}
