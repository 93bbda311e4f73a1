import type { AccumulatorHost } from '../../../peer/accumulator/accumulator-host.ts';
import type { BatchLosses } from '../../../peer/accumulator/guards/loss-probe.ts';
import { PoisoningDetector } from '../../../peer/accumulator/guards/poisoning-detector.ts';
import type { RoundConditions } from '../../../peer/engine/round-driver.ts';
import type { PeerName } from '../../../src/sum/origin.ts';

/** The detector counts samples, and a loop only steps. This is the batch size that is assumed. */
const SAMPLES_PER_STEP = 32;

/** Asks the loop for its loss on some minibatches, at the weights in the `probe` region. */
export interface ProbeRequest {
  /** Whether to draw new minibatches. Otherwise those of the previous request are used again. */
  readonly draws: boolean;
}

/**
 * Runs the poisoning detector for an own loop. Only the loop can compute a loss, so the detector's requests are handed
 * to it one by one after a sync. The exchange pauses meanwhile.
 */
export class LoopProbe {
  /** The weights of the current request, as a change since the start. */
  change: Float32Array = new Float32Array();
  readonly #host: AccumulatorHost;
  readonly detector: PoisoningDetector;
  readonly #onHarmful: (peers: readonly PeerName[]) => void;
  #expelled: PeerName[] = [];
  #members = 1;
  #isCheckDue = false;
  #draws = false;
  #lastLosses: number[] = [];
  /** Resolve the pending call of `next`, and the detector's pending request. */
  #ask: (request: ProbeRequest | null) => void = () => {};
  #answer: ((losses: number[]) => void) | null = null;
  #task: Promise<null> = Promise.resolve(null);

  constructor(host: AccumulatorHost, onHarmful: (peers: readonly PeerName[]) => void) {
    this.#host = host;
    this.#onHarmful = onHarmful;
    this.detector = new PoisoningDetector(host.accumulator, () => this.#trials());
  }

  /** Whether the loop should call `next` before it trains on. */
  get isDue(): boolean {
    return this.#isCheckDue || this.#expelled.length > 0;
  }

  onSync(steps: number, loss: number, { members, expelled }: RoundConditions): void {
    this.#isCheckDue = this.detector.onRoundEnd({ loss, samples: SAMPLES_PER_STEP * steps });
    this.#expelled.push(...expelled);
    this.#members = members;
  }

  /** Takes the losses for the previous request, if there was one. Returns the next request, or null after the last. */
  next(losses: number[]): Promise<ProbeRequest | null> {
    const request = new Promise<ProbeRequest | null>((resolve) => (this.#ask = resolve));
    const answer = this.#answer;
    this.#answer = null;
    if (answer === null) this.#task = this.#host.mutex(() => this.#detect());
    else answer((this.#lastLosses = losses));
    return Promise.race([request, this.#task]);
  }

  /** Ends the detector's work without the loop, which is leaving. Equal losses are no evidence against any peer. */
  async cancel(): Promise<void> {
    while (this.#answer !== null) await this.next(this.#lastLosses);
  }

  async #detect(): Promise<null> {
    await this.detector.expel(this.#expelled.splice(0), this.#members);
    if (this.#isCheckDue) this.#onHarmful(await this.detector.findHarmful());
    this.#isCheckDue = false;
    return null;
  }

  #trials(): BatchLosses {
    this.#draws = true;
    return (change) =>
      new Promise((resolve) => {
        this.change = change;
        this.#answer = resolve;
        this.#ask({ draws: this.#draws });
        this.#draws = false;
      });
  }
}
