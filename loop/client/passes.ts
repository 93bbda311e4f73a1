import { DataCursor, type Draw } from '../../peer/data/data-cursor.ts';
import { type DataReport, type Deal, isSameSet } from '../../peer/data/lanes.ts';
import { type DataSetId, MAX_DATA_SETS } from '../../protocols/status/data-ledger.ts';

/** The data that a loop has split. It follows the sidecar's deals, and reports what the loop's steps have used. */
export class SplitData {
  deal: Deal;
  /** Whether the loop ends by its steps. Otherwise it counts epochs, and passes through those that are complete. */
  readonly skipsEpochs: boolean;
  /** The data that the loop is iterating over. */
  readonly open = new Set<Passes>();
  /** The data that the loop has trained on, with the latest last. */
  #trained: Passes[] = [];
  readonly #ordinals = new Map<number, number>();
  /** Whether the loop has drawn any item. */
  hasTaken = false;

  constructor(deal: Deal, skipsEpochs: boolean) {
    this.deal = deal;
    this.skipsEpochs = skipsEpochs;
  }

  /** Whether the loop has copied items out of its shares, and has taken no step while it iterated over one. */
  get hasFixedShare(): boolean {
    return this.hasTaken && this.#trained.length === 0;
  }

  /** Call after the first step of a resumed loop. Returns why that step has begun data anew that was trained on, or null. */
  get repetition(): string | null {
    const { sets } = this.deal;
    if (this.hasFixedShare && sets.length === 0) return 'the loop copies its share, so it has no position in it';
    const hasLaterSet = sets.some(({ size, ordinal }) => ordinal >= (this.#ordinals.get(size) ?? 0));
    const isForgotten = sets.length === MAX_DATA_SETS && hasLaterSet && this.#trained.some((each) => !each.hasPosition);
    return isForgotten
      ? `the loop has split more than ${MAX_DATA_SETS} data sets, and only so many keep a position`
      : null;
  }

  /** @param size The number of items, or 0 for a stream. */
  add(size: number): Passes {
    const ordinal = this.#ordinals.get(size) ?? 0;
    this.#ordinals.set(size, ordinal + 1);
    return new Passes(this, { size, ordinal });
  }

  afterStep(): void {
    for (const passes of this.open) {
      passes.afterStep();
      if (this.#trained.at(-1) !== passes)
        this.#trained = [...this.#trained.filter((each) => each !== passes), passes].slice(-MAX_DATA_SETS);
    }
  }

  /** Call right after a step, when no item awaits one. */
  report(): DataReport {
    return { sets: this.#trained.flatMap((passes) => passes.report()), busy: this.deal.lanes };
  }
}

/** The passes of a loop over one data set. */
export class Passes {
  readonly cursor: DataCursor;
  readonly #data: SplitData;
  #followed: Deal | null = null;
  #epoch = 0;
  /** The lanes at the latest draw of the latest pass. A loop that breaks out of a pass gives up the rest of those. */
  #seen: readonly Draw[] = [];
  #taken = 0;
  /** The value of `#taken` at the latest step, or at the start of a later pass. */
  #counted = 0;
  #trained = 0;
  #steps = 0;
  #hasPassSteps = false;
  #innerPasses = 0;
  readonly #set: DataSetId;

  constructor(data: SplitData, set: DataSetId) {
    this.#data = data;
    this.#set = set;
    this.cursor = new DataCursor(set);
  }

  /** The lanes that the peer holds now. */
  get lanes(): readonly number[] {
    return this.#data.deal.lanes;
  }

  get size(): number {
    return this.#set.size;
  }

  get shares(): number {
    return this.#data.deal.shares;
  }

  /** Whether the swarm knows of training on this data set. */
  get hasPosition(): boolean {
    return this.#data.deal.sets.some((set) => isSameSet(set, this.#set));
  }

  /** Whether the loop has trained on a pass, or has passed through one that an earlier process has trained on. */
  get hasTrained(): boolean {
    return this.#steps > 0 || (this.#epoch > 0 && this.hasPosition);
  }

  /** Yields the items of the next pass. An item that is not taken counts as past the end of its share. */
  *next(): Generator<Draw> {
    const { cursor } = this;
    if (this.#hasPassSteps) return yield* this.#innerPass();
    this.#counted = this.#taken;
    if (this.#steps === 0) cursor.start = { epoch: this.#epoch, index: 0 };
    for (const draw of this.#seen) cursor.endEpoch(draw, this.#epoch - 1);
    this.#data.open.add(this);
    try {
      const taken = this.#taken;
      yield* this.#epochOf(this.#nextEpoch());
      // The previous process may have stopped at the very end of an epoch.
      if (this.#taken === taken && this.#data.skipsEpochs) yield* this.#epochOf(this.#nextEpoch());
    } finally {
      this.#data.open.delete(this);
      this.#hasPassSteps = false;
    }
  }

  take(draw: Draw): void {
    this.cursor.take(draw);
    this.#taken++;
    this.#data.hasTaken = true;
  }

  afterStep(): void {
    this.#steps++;
    this.#trained += this.#taken - this.#counted;
    this.#counted = this.#taken;
    this.#hasPassSteps = true;
  }

  report(): DataReport['sets'] {
    return this.cursor.report(this.#trained / this.#steps).sets;
  }

  /** A pass in the middle of a training pass, such as an evaluation, leaves the account alone. */
  *#innerPass(): Generator<Draw> {
    const inner = new Passes(new SplitData({ ...this.#data.deal, sets: [] }, false), this.#set);
    inner.#epoch = this.#epoch + this.#innerPasses++;
    yield* inner.next();
    this.#counted = this.#taken;
  }

  #nextEpoch(): number {
    if (this.#data.skipsEpochs) this.#epoch = Math.max(this.#epoch, this.#peek().epoch);
    return this.#epoch++;
  }

  *#epochOf(epoch: number): Generator<Draw> {
    for (let draw = this.#peek(); draw.epoch <= epoch; draw = this.#peek()) {
      const { index } = draw;
      this.#seen = this.cursor.held;
      yield draw;
      if (draw.index === index) this.cursor.endEpoch(draw);
    }
  }

  #peek(): Draw {
    const { deal } = this.#data;
    if (deal !== this.#followed) this.cursor.follow(deal);
    this.#followed = deal;
    return this.cursor.peek();
  }
}
