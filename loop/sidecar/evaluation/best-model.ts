import type { EventReporter } from '../../../peer/events/event-reporter.ts';
import { type Criterion, MAX_SCORES, type Scores, type Site } from '../../../protocols/evaluation/messages.ts';
import { configError, isFailure } from '../../../src/support/errors.ts';
import type { CreateSpool } from '../../../src/support/spool.ts';
import type { Disk } from '../../../src/system/disk.ts';
import { type KeptModel, loadBestModel, saveBestModel } from './best-model-file.ts';
import { isBetter, lossOf, meanLoss, scoredShards, withMissingSites } from './pooling.ts';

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
  readonly criterion: Criterion;
  readonly #folder: string | null;
  readonly #names = new Set<string>();
  #purpose = '';

  constructor(components: BestModelComponents, criterion: Criterion, folder: string | null) {
    this.#components = components;
    this.criterion = criterion;
    this.#folder = folder;
  }

  /** Takes the digest of the run's initial weights. Throws STATE_UNUSABLE. */
  async start(startDigest: string): Promise<void> {
    const { disk, pause, createSpool } = this.#components;
    this.#purpose = [startDigest, this.criterion.isGreaterBetter ? 'max' : 'min', this.criterion.name].join(' ');
    const stored =
      this.#folder === null ? null : await loadBestModel({ disk: disk!, pause }, this.#folder, createSpool());
    if (stored?.purpose === this.#purpose) this.kept = stored;
  }

  /** Keeps a model if it is the best so far. Returns whether it has replaced one that other sites had scored. */
  async consider(model: Omit<KeptModel, 'purpose'>): Promise<boolean> {
    const best: readonly Site[] = this.kept?.sites ?? [];
    if (scoredShards(model.sites).length === 0 || !isBetter(model.sites, best)) return false;
    this.kept = { ...model, sites: withMissingSites(model.sites, best), purpose: this.#purpose };
    const hasOtherSites = scoredShards(this.kept.sites).some((shard) => !scoredShards(best).includes(shard));
    try {
      if (this.#folder !== null) await saveBestModel(this.#components.disk!, this.#folder, this.kept);
    } catch (error) {
      if (!isFailure(error)) throw error;
      this.#components.reporter.warn('STATE_UNUSABLE', `a restart would lose the best model: ${error.message}`);
    }
    return best.length > 0 && hasOtherSites;
  }

  /** Forgets the kept model, so that the next evaluation replaces it. */
  forget(): void {
    this.kept = null;
  }

  /** Returns the deciding score of an evaluation. It is that of the kept model if `isKept`, and otherwise no better. */
  cappedScore(scores: Scores, isKept: boolean): number | null {
    if (this.kept === null) return null;
    const own = isKept ? null : lossOf(scores, this.criterion);
    const loss = Math.max(meanLoss(this.kept.sites), own ?? Number.NEGATIVE_INFINITY);
    return this.criterion.isGreaterBetter ? -loss : loss;
  }

  /**
   * Takes the names of the scores that this loop has returned, finite or not. A loop may score several data sets in
   * turn, so it throws CONFIG_INVALID only once an evaluation repeats without the criterion having been among them.
   */
  checkNames(names: readonly string[]): void {
    const { name } = this.criterion;
    if (this.kept !== null || this.#names.has(name) || names.length === 0) return;
    if (names.every((each) => this.#names.has(each))) {
      const hint = `choose one of ${[...this.#names].join(', ')}, or return it too, as NaN while it is unknown`;
      throw configError('keep_best', `no evaluation has returned ${JSON.stringify(name)}`, hint);
    }
    for (const each of names) if (this.#names.size < MAX_SCORES || each === name) this.#names.add(each);
  }
}
