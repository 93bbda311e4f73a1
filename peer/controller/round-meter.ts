import type { Network, Traffic } from '../../protocols/network.ts';
import type { Inbox } from '../feeds/inbox.ts';
import type { RoundOutput } from '../replica/replica-host.ts';

/** What was seen longer ago than this counts for little. */
const MEMORY_MS = 3_000;
/** In a gossip rounds are long, and new subscriptions come in waves, ten to twenty seconds apart. */
const GOSSIP_MEMORY_MS = 30_000;
/** The first decisions of a gossip see vectors and names of all origins, told once: they foretell nothing. */
const MEETINGS = 2;

/** What rounds were like since the last decision. */
export interface RoundsSeen {
  readonly stepMs: number;
  /** What a round takes beside its local steps, evaluations included. */
  readonly restMs: number;
  /** All told. */
  readonly sentBytesPerSecond: number;
  /** What leaves beside updates, of late. */
  readonly otherBytesPerSecond: number;
  /** Length of what was published of late, over what was foretold. */
  readonly length: number;
  /** Bytes of updates that left of late for each that was published; null where that cannot be told. */
  readonly copies: number | null;
  readonly residualShare: number;
  readonly residualMs: number;
}

interface Metered {
  readonly network: Pick<Network, 'traffic'>;
  readonly inbox: Pick<Inbox, 'acceptedBytes'>;
}

/**
 * Counts what this peer's rounds take and what leaves it, from decision to decision. In a gossip everybody relays alike in
 * the long run, but not at any moment. So there it is told what leaves a peer on average: that is what comes in, since all
 * that is sent is received.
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
  #foretoldBytes = 0;
  /** At the last decision. */
  #traffic: Traffic;
  #acceptedBytes: number;
  readonly #gossips: boolean;
  /** Decisions that still see what peers meet with. */
  #meetings: number;
  readonly #lengths: FadingQuotient;
  readonly #copies = new FadingQuotient(MEMORY_MS);
  readonly #others: FadingQuotient;

  constructor({ network, inbox }: Metered, gossips: boolean) {
    this.#network = network;
    this.#inbox = inbox;
    this.#traffic = network.traffic();
    this.#acceptedBytes = inbox.acceptedBytes;
    this.#gossips = gossips;
    this.#meetings = gossips ? MEETINGS : 0;
    this.#lengths = new FadingQuotient(gossips ? GOSSIP_MEMORY_MS : MEMORY_MS);
    this.#others = new FadingQuotient(gossips ? GOSSIP_MEMORY_MS : MEMORY_MS);
  }

  /** From here on bytes count. */
  begin(): void {
    this.#traffic = this.#network.traffic();
    this.#acceptedBytes = this.#inbox.acceptedBytes;
  }

  /** @param foretoldBytes length that the round's publication was to have */
  ended({ localSteps, computeMs, residualShare, residualMs, frame }: RoundOutput, foretoldBytes: number): void {
    this.rounds++;
    this.#localSteps += localSteps;
    this.#computeMs += computeMs;
    this.#residualShares += residualShare;
    this.#residualMs += residualMs;
    this.#publishedBytes += frame?.bytes.length ?? 0;
    this.#foretoldBytes += foretoldBytes;
  }

  /** What was seen since this was last called, after at least one round. */
  take(elapsedMs: number, blockedMs: number): RoundsSeen {
    const sentBytes = this.#weigh(elapsedMs);
    // Rounds take a millisecond at least, whatever the clocks say.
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
    this.#foretoldBytes = 0;
    this.rounds = 0;
    this.#localSteps = 0;
    this.#computeMs = 0;
    this.#residualShares = 0;
    this.#residualMs = 0;
    return seen;
  }

  /** Returns the bytes that left since the last decision. */
  #weigh(elapsedMs: number): number {
    const { bytesSent, bytesReceived, sentByKind } = this.#network.traffic();
    const sentBytes = bytesSent - this.#traffic.bytesSent;
    this.#lengths.add(this.#publishedBytes, this.#foretoldBytes, elapsedMs);
    if (this.#meetings > 0) {
      this.#meetings--;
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
 * One sum over another, in which what was added longer ago than its memory counts for little. Other than a mean of
 * quotients it is not led astray where the two come at different moments.
 */
export class FadingQuotient {
  readonly #memoryMs: number;
  #dividend = 0;
  #divisor = 0;

  constructor(memoryMs: number) {
    this.#memoryMs = memoryMs;
  }

  /** @param elapsedMs since this was last called */
  add(dividend: number, divisor: number, elapsedMs: number): void {
    const kept = Math.exp(-elapsedMs / this.#memoryMs);
    this.#dividend = kept * this.#dividend + dividend;
    this.#divisor = kept * this.#divisor + divisor;
  }

  /** Null before there is anything to divide by. */
  get value(): number | null {
    return this.#divisor > 0 ? this.#dividend / this.#divisor : null;
  }
}
