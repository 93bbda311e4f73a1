import {
  type DataLedger,
  type DataPositions,
  type DataSetId,
  LANES_PER_SHARE,
  type LanePosition,
  MAX_DATA_SETS,
} from '../../protocols/status/data-ledger.ts';
import { hindmost, isAhead, isSameSet, positionAt } from './lanes.ts';

interface Entry extends DataSetId {
  readonly lanes: Map<number, LanePosition>;
}

/** The furthest known position of each lane, by data set. Merging in any order gives the same table. */
export class LaneTable {
  readonly #shares: number;
  readonly #sets: Entry[] = [];

  constructor(shares: number) {
    this.#shares = shares;
  }

  get(set: DataSetId, lane: number): LanePosition | undefined {
    return this.#find(set)?.lanes.get(lane);
  }

  /** Returns the positions that pass a test, without the data sets that then have none. */
  select(includes: (position: LanePosition, set: DataSetId) => boolean = () => true): DataPositions[] {
    return this.#sets.flatMap(({ lanes: all, ...set }) => {
      const lanes = [...all.values()].filter((position) => includes(position, set));
      return lanes.length > 0 ? { ...set, lanes } : [];
    });
  }

  merge(sets: readonly DataPositions[], includes: (lane: number) => boolean = () => true): void {
    for (const set of sets) {
      const { lanes } = this.#find(set) ?? this.#add(set);
      for (const position of set.lanes) {
        const [lane] = position;
        if (lane < this.#shares * LANES_PER_SHARE && includes(lane) && isAhead(position, lanes.get(lane)))
          lanes.set(lane, position);
      }
    }
  }

  /** Takes over the progress of peers that have split the data into another number of shares, up to their hindmost lane. */
  convert({ shares, sets }: DataLedger): void {
    for (const set of sets) {
      if (set.lanes.length === 0) continue;
      const [, epoch, taken] = hindmost(set.lanes);
      const index = Math.floor((taken * LANES_PER_SHARE * shares) / this.#shares);
      const lanes = Array.from({ length: this.#shares * LANES_PER_SHARE }, (_, lane) => positionAt(lane, epoch, index));
      this.merge([{ ...set, lanes }]);
    }
  }

  #find(set: DataSetId): Entry | undefined {
    return this.#sets.find((each) => isSameSet(each, set));
  }

  /** A loop may split new data in each epoch, so the table keeps only the first data sets and the latest. */
  #add({ size, ordinal }: DataSetId): Entry {
    const entry = { size, ordinal, lanes: new Map() };
    this.#sets.push(entry);
    this.#sets.sort((a, b) => a.ordinal - b.ordinal || a.size - b.size);
    if (this.#sets.length > MAX_DATA_SETS) this.#sets.splice(MAX_DATA_SETS / 2, 1);
    return entry;
  }
}
