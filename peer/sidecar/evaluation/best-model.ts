import type { Scores, Site } from '../../../protocols/evaluation/messages.ts';
import type { Disk } from '../../../src/support/disk.ts';
import { isFailure } from '../../../src/support/errors.ts';
import type { CreateSpool } from '../../../src/support/spool.ts';
import type { EventReporter } from '../../events/event-reporter.ts';
import { type KeptModel, loadBestModel, saveBestModel } from './best-model-file.ts';
import { isBetter, weightOf } from './pooling.ts';

/** The score by which a loop chooses the model to end with. */
export interface Criterion {
  readonly name: string;
  readonly isGreaterBetter: boolean;
}

export interface BestModelComponents {
  readonly disk?: Disk;
  readonly createSpool: CreateSpool;
  readonly pause: () => Promise<void>;
  readonly reporter: EventReporter;
}

/** Keeps the evaluated model with the best pooled score, also in the state folder. */
export class BestModelKeeper {
  kept: KeptModel | null = null;
  readonly #components: BestModelComponents;
  readonly #criterion: Criterion;
  readonly #folder: string | null;
  #purpose = '';
  #hasWarned = false;

  constructor(components: BestModelComponents, criterion: Criterion, folder: string | null) {
    this.#components = components;
    this.#criterion = criterion;
    this.#folder = folder;
  }

  /** Takes the digest of the run's initial weights. Throws STATE_UNUSABLE. */
  async start(startDigest: string): Promise<void> {
    const { disk, pause, createSpool } = this.#components;
    this.#purpose = [startDigest, this.#criterion.isGreaterBetter ? 'max' : 'min', this.#criterion.name].join(' ');
    const stored =
      this.#folder === null ? null : await loadBestModel({ disk: disk!, pause }, this.#folder, createSpool());
    if (stored?.purpose === this.#purpose) this.kept = stored;
  }

  /** See `Site.loss`. */
  lossOf(scores: Scores): number | null {
    const { name, isGreaterBetter } = this.#criterion;
    return Object.hasOwn(scores, name) ? (isGreaterBetter ? -1 : 1) * scores[name]! : null;
  }

  /** Keeps a model if it is the best so far. A minority of the data decides only if all other peers are gone. */
  async consider(model: Omit<KeptModel, 'purpose'>, hasAllPeers: boolean): Promise<void> {
    const best: readonly Site[] = this.kept?.sites ?? [];
    const weight = weightOf(model.sites);
    if (weight <= (hasAllPeers ? 0 : weightOf(best) / 2) || !isBetter(model.sites, best)) return;
    this.kept = { ...model, purpose: this.#purpose };
    try {
      if (this.#folder !== null) await saveBestModel(this.#components.disk!, this.#folder, this.kept);
    } catch (error) {
      if (!isFailure(error)) throw error;
      this.#components.reporter.warn('BEST_MODEL_MISSING', `a restart would lose the best model: ${error.message}`);
    }
  }

  /** Warns once that nothing has been kept. `names` are those of the latest scores. */
  warnIfEmpty(names: readonly string[]): void {
    if (this.kept !== null || this.#hasWarned) return;
    this.#hasWarned = true;
    const problem = `no evaluation has returned ${JSON.stringify(this.#criterion.name)}, so there is no best model to keep`;
    const hint = names.length > 0 ? `choose one of ${names.join(', ')}` : 'call swarm.evaluate during training';
    this.#components.reporter.warn('BEST_MODEL_MISSING', `${problem}; ${hint}`);
  }
}
