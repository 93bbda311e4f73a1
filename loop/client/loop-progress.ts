import type { Responses } from '../process/messages.ts';
import type { SwarmProgress } from '../sidecar/loop-schedule.ts';

/** Counts a loop's steps, and estimates how far the swarm has come. */
export class LoopProgress {
  steps: number;
  unsyncedSteps = 0;
  /** See `Swarm.progress`. It never decreases. */
  estimate = 0;
  isDone: boolean;
  readonly #maxSteps: number;
  /** The swarm's progress at the last sync. Null without `maxSteps`. */
  #synced: SwarmProgress | null;

  constructor(maxSteps: number, { step, done, progress }: Responses['join']) {
    this.#maxSteps = maxSteps;
    this.steps = step;
    this.isDone = done;
    this.#synced = progress;
    this.#advance();
  }

  afterStep(): void {
    this.steps++;
    this.unsyncedSteps++;
    this.#advance();
  }

  afterSync({ done, progress }: Responses['sync']): void {
    this.isDone ||= done;
    this.#synced = progress;
    this.unsyncedSteps = 0;
    this.#advance();
  }

  /** @param progress The progress on which the peers have agreed. */
  afterEvaluation(progress: number): void {
    if (this.#synced !== null) this.estimate = Math.max(this.estimate, progress);
    this.#advance();
  }

  /** Between syncs, the swarm is assumed to keep its pace. */
  #advance(): void {
    const steps = this.#synced === null ? this.steps : this.#synced.steps + this.#synced.pace * this.unsyncedSteps;
    this.estimate = Math.min(this.#maxSteps, Math.max(this.estimate, Math.floor(steps)));
    this.isDone ||= this.estimate === this.#maxSteps;
  }
}
