import { payloadBytes } from '../../protocols/updates/frame.ts';

/** The window over which throughput is measured. */
const RATE_SPAN_MS = 5_000;

/** The local steps of one round. */
export interface TrainedRound {
  readonly samples: number;
  readonly localSteps: number;
  readonly loss: number;
  /** A label for reports, such as `2 x residual`. */
  readonly lookahead: string;
  /** Set by the default exchange after each pass. See `LearningRule.meanGain`. */
  readonly gain?: number | null;
  readonly computeMs: number;
  /** The time for which training stopped apart from coding and waiting. Defaults to 0. */
  readonly pausedMs?: number;
  /** How far the shard is from IID, in [0, 1]: the measured conflict. Defaults to 0. */
  readonly skew?: number | undefined;
  /** See `ShardConflict.disagreedAtFirst`. */
  readonly disagreedAtFirst?: boolean | undefined;
  /** The reason why the round's steps were discarded. Omitted if they were kept. */
  readonly discarded?: string;
}

/** A peer's running totals of rounds, bytes and time. */
export class Counters {
  rounds = 0;
  localSteps = 0;
  publishedBytes = 0;
  publishedPayloadBytes = 0;
  computeMs = 0;
  codecMs = 0;
  evaluationMs = 0;
  blockedMs = 0;
  longestBlockMs = 0;
  loss = 0;
  lookahead = '';
  gain: number | null = null;
  readonly #marks: { atMs: number; samples: number }[] = [];
  #samples = 0;

  round(output: TrainedRound, nowMs: number): void {
    this.rounds++;
    this.localSteps += output.localSteps;
    this.computeMs += output.computeMs;
    this.loss = output.loss;
    this.lookahead = output.lookahead;
    this.gain = output.gain ?? this.gain;
    this.#samples += output.samples;

    this.#marks.push({ atMs: nowMs, samples: this.#samples });
    // Always keep two marks, so that there is a rate even if a round takes longer than the window.
    while (this.#marks.length > 2 && this.#marks[0]!.atMs < nowMs - RATE_SPAN_MS) this.#marks.shift();
  }

  published(frame: Uint8Array): void {
    this.publishedBytes += frame.length;
    this.publishedPayloadBytes += payloadBytes(frame);
  }

  /** Records time during which training was paused to wait for the exchange. */
  blocked(forMs: number): void {
    this.blockedMs += forMs;
    this.longestBlockMs = Math.max(this.longestBlockMs, forMs);
  }

  /** Returns this peer's recent throughput, or 0 before the second round. */
  samplesPerSecond(): number {
    const first = this.#marks[0];
    const last = this.#marks.at(-1);
    if (first === undefined || last === undefined || last.atMs === first.atMs) return 0;
    return (1000 * (last.samples - first.samples)) / (last.atMs - first.atMs);
  }
}
