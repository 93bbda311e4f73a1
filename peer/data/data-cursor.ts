import { type DataSetId, LANES_PER_SHARE, type LanePosition } from '../../protocols/status/data-ledger.ts';
import { type DataReport, type Deal, isAhead, isSameSet, positionAt, shareOfLane } from './lanes.ts';

/** The next item of a lane. The cursor changes it in place. */
export interface Draw {
  readonly lane: number;
  readonly share: number;
  epoch: number;
  /** The item's place in that epoch of the share. */
  index: number;
}

/**
 * Draws the items of one data set from the lanes that a peer has been dealt, always from the one that is furthest behind.
 * A peer with only its own lanes thus goes through its share in order. The Python client has the same in `_core/cursor.py`.
 */
export class DataCursor {
  /** Where a lane without a known position begins. */
  start = { epoch: 0, index: 0 };
  readonly #set: DataSetId;
  readonly #draws = new Map<number, Draw>();
  #held: readonly Draw[] = [];
  #shares = 1;

  constructor(set: DataSetId) {
    this.#set = set;
  }

  get held(): readonly Draw[] {
    return this.#held;
  }

  follow({ shares, lanes, sets }: Deal): void {
    const known = new Map(sets.find((set) => isSameSet(set, this.#set))?.lanes.map((each) => [each[0], each]));
    this.#shares = shares;
    this.#held = lanes.map((lane) => {
      const draw = this.#draws.get(lane);
      const position = known.get(lane) ?? (draw ? null : positionAt(lane, this.start.epoch, this.start.index));
      if (draw !== undefined && (position === null || !isAhead(position, positionOf(draw)))) return draw;
      const [, epoch, taken] = position!;
      const moved = {
        lane,
        share: shareOfLane(lane),
        epoch,
        index: taken * LANES_PER_SHARE + (lane % LANES_PER_SHARE),
      };
      this.#draws.set(lane, moved);
      return moved;
    });
  }

  /** Returns the next item. Call `take` with it, or `endEpoch` if its share has no such item. */
  peek(): Draw {
    let first = this.#held[0]!;
    for (const each of this.#held) {
      const lead = each.epoch - first.epoch || each.index - first.index || this.turnOf(each) - this.turnOf(first);
      if (lead < 0) first = each;
    }
    return first;
  }

  take(draw: Draw): void {
    draw.index += LANES_PER_SHARE;
  }

  /** Moves a lane to the start of the epoch after this one. */
  endEpoch(draw: Draw, epoch = draw.epoch): void {
    if (draw.epoch > epoch) return;
    draw.epoch = epoch + 1;
    draw.index = draw.lane % LANES_PER_SHARE;
  }

  /** The shares of a stream take turns, and the turns rotate with each epoch. */
  turnOf({ share, epoch }: Draw): number {
    return (share + this.#shares - (epoch % this.#shares)) % this.#shares;
  }

  /** Call once all items that were taken have been trained on. */
  report(itemsPerStep: number): DataReport {
    const lanes = [...this.#draws.values()].map(positionOf);
    for (const draw of this.#draws.values()) if (!this.#held.includes(draw)) this.#draws.delete(draw.lane);
    return { sets: [{ ...this.#set, itemsPerStep, lanes }], busy: this.#held.map(({ lane }) => lane) };
  }
}

function positionOf({ lane, epoch, index }: Draw): LanePosition {
  return [lane, epoch, Math.floor(index / LANES_PER_SHARE)];
}
