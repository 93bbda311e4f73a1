import { LANES_PER_SHARE, type LanePosition } from '../../protocols/status/data-ledger.ts';
import { canHandOver } from './lane-holders.ts';
import { hindmost, itemsBefore, type ReportedSet, shareOfLane } from './lanes.ts';

/** The positions of the lanes of each shard that trains. */
type Positions = ReadonlyMap<number, readonly LanePosition[]>;
type LaterSteps = (shard: number) => number;

/** Peers of equal speed can be a round apart, which has up to this many steps. */
const ROUND_STEPS = 64;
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

  /**
   * Returns the lanes that should go, each with its receiver. A stale status makes a peer look slower, so it moves none.
   *
   * @param laterSteps Returns the steps that a shard has taken since it announced its positions.
   */
  handovers(own: number, positions: Positions, set: ReportedSet, laterSteps: LaterSteps): Map<number, number> {
    if (set.size === 0) return toRepeatingPeers(own, positions, set);
    const [lane] = spareLanes(own, positions.get(own)!);
    const partner = lane === undefined ? null : this.#partnerAhead(own, positions, set, laterSteps);
    return new Map(partner === null ? [] : [[lane!, partner]]);
  }

  /** The slowest peer is paired with the fastest, and so on, so that no peer gets lanes from many at once. */
  #partnerAhead(
    own: number,
    positions: Positions,
    { size, itemsPerStep }: ReportedSet,
    laterSteps: LaterSteps,
  ): number | null {
    const ranked = [...positions].map(([shard, lanes]) => {
      const announced = lanes.reduce((sum, each) => sum + itemsBefore(each, size / this.#shares), 0);
      const later = Math.max(0, laterSteps(shard) - ROUND_STEPS) * itemsPerStep * LANES_PER_SHARE;
      return { shard, front: (announced + later) / lanes.length };
    });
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

/**
 * A receiver has to read a stream again from its start, which is worth it only if it is repeating its own items. The
 * giver keeps one of the lanes that are behind, or it would begin to repeat in turn.
 */
function toRepeatingPeers(own: number, positions: Positions, set: ReportedSet): Map<number, number> {
  const [, epoch] = hindmost(positions.get(own)!);
  const behind = positions.get(own)!.filter((position) => position[1] === epoch);
  const repeating = [...positions].flatMap(([shard, lanes]) => (passesOf(lanes, set) > epoch + 1 ? shard : []));
  const lanes = spareLanes(own, behind).slice(
    0,
    Math.floor((behind.length * repeating.length) / (repeating.length + 1)),
  );
  return new Map(lanes.map((lane, at) => [lane, repeating[at % repeating.length]!]));
}

/** The lanes of other shares go first, because each share costs a shuffle. */
function spareLanes(own: number, positions: readonly LanePosition[]): number[] {
  const isOwn = (lane: number) => Number(shareOfLane(lane) === own);
  const lanes = positions.map(([lane]) => lane).filter(canHandOver);
  return lanes.sort((a, b) => isOwn(a) - isOwn(b));
}

/** Whether a peer has just begun to repeat a stream, which slower peers should learn at once. */
export function hasBegunRepeating(before: ReportedSet, now: ReportedSet): boolean {
  return now.size === 0 && passesOf(now.lanes, now) > Math.max(1, passesOf(before.lanes, before));
}

/** Counts the passes over a stream that all lanes have ended, or are well into. */
function passesOf(lanes: readonly LanePosition[], { itemsPerStep }: ReportedSet): number {
  const position = hindmost(lanes);
  return position[1] + Number(itemsBefore(position, 0) > MARGIN_STEPS * itemsPerStep);
}
