import { type Criterion, MAX_SCORES, type Scores, type Site } from '../../../protocols/evaluation/messages.ts';
import { isFailure } from '../../../src/support/errors.ts';
import type { CreateSpool } from '../../../src/support/spool.ts';
import type { Disk } from '../../../src/system/disk.ts';
import type { EventReporter } from '../../events/event-reporter.ts';
import { type KeptModel, loadBestModel, saveBestModel } from './best-model-file.ts';
import { isBetter, lossOf, meanLoss, scoredShards } from './pooling.ts';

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
  readonly #reportedShards = new Set<number>();
  #purpose = '';
  #hasWarned = false;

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
    const [shards, formerShards] = [scoredShards(model.sites), scoredShards(best)];
    if (shards.length === 0) return false;
    if (shards.length < formerShards.length) this.#warnOfMissing(formerShards.filter((each) => !shards.includes(each)));
    if (!isBetter(model.sites, best)) return false;
    this.kept = { ...model, purpose: this.#purpose };
    try {
      if (this.#folder !== null) await saveBestModel(this.#components.disk!, this.#folder, this.kept);
    } catch (error) {
      if (!isFailure(error)) throw error;
      this.#components.reporter.warn('BEST_MODEL_MISSING', `a restart would lose the best model: ${error.message}`);
    }
    return best.length > 0 && `${shards}` !== `${formerShards}`;
  }

  /** Returns the deciding score of an evaluation, but none that is better than that of the kept model. */
  cappedScore(scores: Scores): number | null {
    if (this.kept === null) return null;
    const loss = Math.max(meanLoss(this.kept.sites), lossOf(scores, this.criterion) ?? Number.NEGATIVE_INFINITY);
    return this.criterion.isGreaterBetter ? -loss : loss;
  }

  /** Takes the names of an evaluation's scores. A loop may score several data sets in turn, so only a repetition warns. */
  checkNames(names: readonly string[]): void {
    if (names.length > 0 && names.every((name) => this.#names.has(name))) this.warnIfEmpty();
    if (this.#names.size < MAX_SCORES) for (const name of names) this.#names.add(name);
  }

  /** Warns once that nothing has been kept. */
  warnIfEmpty(): void {
    if (this.kept !== null || this.#hasWarned) return;
    this.#hasWarned = true;
    const problem = `no evaluation has returned ${JSON.stringify(this.criterion.name)}, so there is no best model to keep`;
    const hint =
      this.#names.size > 0 ? `choose one of ${[...this.#names].join(', ')}` : 'call swarm.evaluate during training';
    this.#components.reporter.warn('BEST_MODEL_MISSING', `${problem}; ${hint}`);
  }

  #warnOfMissing(shards: readonly number[]): void {
    if (shards.every((shard) => this.#reportedShards.has(shard))) return;
    for (const shard of shards) this.#reportedShards.add(shard);
    const problem = `this evaluation lacks shard ${shards.join(', ')}, so its model cannot replace the best one`;
    this.#components.reporter.warn(
      'SITES_MISSING',
      `${problem}; unless that site returns, the run ends with an earlier model`,
    );
  }
}
