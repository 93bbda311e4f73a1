import type { LanePosition } from '../../protocols/status/data-ledger.ts';
import { hindmost, itemsBefore, type ReportedSet } from './lanes.ts';

/** The positions of the lanes of each shard that trains. */
type Positions = ReadonlyMap<number, readonly LanePosition[]>;

/** A peer passes a lane on each time that its lag grows by this many steps, */
const MARGIN_STEPS = 8;
/** or by this fraction of the run so far. A handover may cost the receiver a shuffle of the data. */
const MARGIN_SHARE = 0.005;

/** Decides when a slow peer passes one of its lanes to a fast one, so that all the data advances together. */
export class LaneBalance {
  readonly #shares: number;
  /** The smallest lag since the last handover. While the lag shrinks, the peer has few enough lanes. */
  #lag = 0;

  constructor(shares: number) {
    this.#shares = shares;
  }

  /** Returns the shard that should get a lane, if any. Old news make another peer look slower, and so cause no handover. */
  receiver(own: number, positions: Positions, set: ReportedSet): number | null {
    return set.size === 0 ? repeaterOfStream(own, positions, set) : this.#partnerAhead(own, positions, set);
  }

  /** The slowest peer is paired with the fastest, and so on, so that no peer gets lanes from many at once. */
  #partnerAhead(own: number, positions: Positions, { size, itemsPerStep }: ReportedSet): number | null {
    const meanOf = (lanes: readonly LanePosition[]) =>
      lanes.reduce((sum, each) => sum + itemsBefore(each, size / this.#shares), 0) / lanes.length;
    const ranked = [...positions].map(([shard, lanes]) => ({ shard, front: meanOf(lanes) }));
    ranked.sort((a, b) => a.front - b.front || a.shard - b.shard);
    const rank = ranked.findIndex(({ shard }) => shard === own);
    const partner = ranked.at(-1 - rank)!;
    const lag = Math.max(0, partner.front - ranked[rank]!.front);
    this.#lag = Math.min(this.#lag, lag);
    if (lag <= this.#lag + Math.max(MARGIN_STEPS * itemsPerStep, MARGIN_SHARE * partner.front)) return null;
    this.#lag = lag;
    return partner.shard;
  }
}

/** The receiver has to read a stream again from its start, which is worth it only if it is repeating its own items. */
function repeaterOfStream(own: number, positions: Positions, { itemsPerStep }: ReportedSet): number | null {
  const [, epoch] = hindmost(positions.get(own)!);
  for (const [shard, lanes] of positions) {
    const position = hindmost(lanes);
    if (position[1] > epoch + 1 || (position[1] > epoch && itemsBefore(position, 0) > MARGIN_STEPS * itemsPerStep))
      return shard;
  }
  return null;
}
