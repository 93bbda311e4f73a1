import type { ReplicaWeights } from '../../../peer/accumulator/vectors/replica-weights.ts';
import type { ArrivalComponents } from '../../../peer/sync/closing/arrivals.ts';
import type { Flusher } from '../../../peer/sync/flusher.ts';
import type { Range } from '../../../src/sum/delta.ts';
import { awaitTurn } from './turns.ts';

/** If this fraction of the entries has jumped, the rest was probably loaded too, and only changed less. */
const WHOLE_MODEL_SHARE = 0.25;

export interface FinalAverageComponents extends ArrivalComponents {
  readonly weights: ReplicaWeights;
  readonly flusher: Flusher;
}

/**
 * Publishes the jumps in a loop's last upload as values instead of changes. A change would depend on what else had
 * arrived by then, so peers that all load the same weights would not end with them.
 *
 * Once nobody trains, the peers with such jumps take turns. Each moves the shared weights toward its own by the fraction
 * that makes them the mean over all peers so far. Those without jumps count as holding the shared weights.
 *
 * Peers see an edit in different syncs, and may not all take it for a jump. Unless all of them have loaded
 * the whole model, each therefore publishes its share of the change in its turn.
 */
export class FinalAverage {
  readonly #components: FinalAverageComponents;
  readonly #parameters: number;
  readonly #ranges: Range[] = [];

  constructor(components: FinalAverageComponents, parameters: number) {
    this.#components = components;
    this.#parameters = parameters;
  }

  /** Whether this peer will take a turn. */
  get isPending(): boolean {
    return this.#ranges.length > 0;
  }

  /** Whether the loop seems to have loaded all of its weights. Peers may differ on that, so each announces it. */
  get hasLoadedModel(): boolean {
    return this.#ranges.reduce((sum, { low, high }) => sum + high - low, 0) >= WHOLE_MODEL_SHARE * this.#parameters;
  }

  add(jump: Range): void {
    this.#ranges.push(jump);
  }

  /** Waits for this peer's turn, and publishes its updates. Call it once all live peers are finishing. */
  async takeTurn(planned: number, signal: AbortSignal): Promise<void> {
    const { node, weights, flusher } = this.#components;
    const { members } = node;
    // Peers that have left since this one finished are not counted, but their training is in the shared weights.
    const fraction = 1 / (1 + (await awaitTurn(this.#components, 'averages', planned, signal)));
    const { hasLoadedModel } = this;
    const haveOthersLoaded = members.everyLive(({ status }) => Boolean(status?.loop?.final?.hasLoadedModel));
    for (const range of hasLoadedModel ? [{ low: 0, high: this.#parameters }] : this.#ranges) {
      if (hasLoadedModel && haveOthersLoaded) weights.moveTowardLast(range, fraction);
      flusher.addJump(range);
    }
    await flusher.close(signal);
  }
}
