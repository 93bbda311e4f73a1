import {
  type DataLedger,
  type DataSetId,
  type Handover,
  LANES_PER_SHARE,
  type LanePosition,
  STATUS_MAX_LANES,
} from '../../protocols/status/data-ledger.ts';
import type { Members } from '../membership/members.ts';
import type { OwnShard } from '../membership/shard-assignment.ts';
import { hasBegunRepeating, LaneBalance } from './lane-balance.ts';
import { canHandOver, LaneHolders } from './lane-holders.ts';
import { LaneTable } from './lane-table.ts';
import {
  type DataReport,
  type Deal,
  hindmost,
  isAhead,
  itemsBefore,
  lanesOfShare,
  type ReportedSet,
  shareOfLane,
} from './lanes.ts';

/** A lost share counts as finished if it lacks at most this many steps, which a crash can lose anyway, */
const NEGLIGIBLE_STEPS = 16;
/** or this fraction of its training. */
const NEGLIGIBLE_SHARE = 0.01;

export interface DataAccountInit {
  /** The number of planned peers. */
  readonly shares: number;
  /** What one step adds to a peer's sample count. */
  readonly batchSize: number;
  /** An untrusted peer may speak only for its own share. */
  readonly isTrusted: boolean;
}

/** What follows from the status messages so far. It is built on demand, because a large swarm has many lanes. */
interface View {
  readonly holders: LaneHolders;
  /** The positions that the other peers have announced. */
  readonly announced: LaneTable;
  readonly held: ReadonlySet<number>;
}

export interface DataAccountComponents {
  readonly members: Members;
  readonly shard: OwnShard;
  announce(): void;
}

/** Keeps account of the data that all peers have, and deals its lanes to this peer's client. See README.md. */
export class DataAccount {
  /** See `DataLedger`. */
  furtherSteps = 0;
  readonly #members: Members;
  readonly #shard: OwnShard;
  readonly #announce: () => void;
  readonly #init: DataAccountInit;
  /** The positions from this peer's client and its checkpoint, and those at which it has taken lanes over. */
  readonly #own: LaneTable;
  readonly #handovers = new Map<number, Handover>();
  readonly #given = new Set<number>();
  readonly #balance: LaneBalance;
  /** The lanes that the client has been told to stop drawing from, each with the shard that gets it once it has. */
  #leaving: ReadonlyMap<number, number> = new Map();
  #latest: ReportedSet | undefined;
  #hasDealt = false;
  #view: { readonly version: number; readonly value: View } | null = null;

  constructor(components: DataAccountComponents, init: DataAccountInit) {
    this.#members = components.members;
    this.#shard = components.shard;
    this.#announce = () => components.announce();
    this.#init = init;
    this.#own = new LaneTable(init.shares);
    this.#balance = new LaneBalance(init.shares);
  }

  /** The shards that have no peer, in ascending order. */
  get lostShards(): number[] {
    const { holders } = this.#currentView();
    return Array.from({ length: this.#init.shares }, (_, shard) => shard).filter((shard) => holders.isLost(shard));
  }

  /** This peer's part of its status message: its own lanes, and whatever it knows better than the others. */
  get status(): DataLedger | undefined {
    if (this.#shard.known === null || this.#own.select().length === 0) return undefined;
    const { held, announced } = this.#currentView();
    const isOwn = (lane: number) => held.has(lane) || shareOfLane(lane) === this.#shard.number;
    const first = <T extends readonly number[]>(entries: readonly T[]) =>
      entries.toSorted(([a], [b]) => Number(isOwn(b!)) - Number(isOwn(a!))).slice(0, STATUS_MAX_LANES);
    const sets = this.#own.select((position, set) => {
      return isOwn(position[0]) || isAhead(position, announced.get(set, position[0]));
    });
    return {
      shares: this.#init.shares,
      furtherSteps: this.furtherSteps,
      handovers: first([...this.#handovers.values()].filter(([lane]) => isOwn(lane) || this.#given.has(lane))),
      sets: sets.map((set) => ({ ...set, lanes: first(set.lanes) })),
    };
  }

  /**
   * Returns the lanes to train on from now on.
   *
   * @param sharesWork Whether the peers divide a total number of steps, so that a slow one should pass lanes on.
   */
  deal(sharesWork: boolean): Deal {
    if (!this.#hasDealt) this.#adoptOtherSplit();
    this.#hasDealt = true;
    const view = this.#currentView();
    const { held, announced } = view;
    this.#own.merge(announced.select(([lane]) => held.has(lane)));
    if (sharesWork && this.#init.isTrusted && this.#leaving.size === 0) this.#leaving = this.#lanesToPassOn(view);
    const lanes = [...held].filter((lane) => !this.#leaving.has(lane));
    return { shares: this.#init.shares, lanes, sets: this.#own.select(([lane]) => held.has(lane)) };
  }

  record({ sets, busy, furtherSteps = this.furtherSteps }: DataReport): void {
    this.furtherSteps = furtherSteps;
    this.#own.merge(sets);
    const [before, latest] = [this.#latest, sets.at(-1) ?? this.#latest];
    this.#latest = latest;
    if (before !== undefined && latest !== undefined && hasBegunRepeating(before, latest)) this.#announce();
    if (this.#leaving.size === 0 || busy.some((lane) => this.#leaving.has(lane))) return;
    for (const [lane, receiver] of this.#leaving) {
      this.#handovers.set(lane, [lane, 1 + (this.#handovers.get(lane)?.[1] ?? 0), receiver]);
      this.#given.add(lane);
    }
    this.#leaving = new Map();
    this.#view = null;
    this.#announce();
  }

  /** Returns the shards, lost or hung, whose shares are well behind those of this loop and the others that have finished. */
  unfinishedShards(): number[] {
    const set = this.#latest;
    if (set === undefined) return [];
    const view = this.#currentView();
    const finished = [this.#shard.number, ...view.holders.finished];
    const goal = hindmost(finished.flatMap(lanesOfShare).map((lane) => this.#positionOf(view, set, lane)));
    const itemsAt = (position: LanePosition) => itemsBefore(position, set.size / this.#init.shares);
    const negligible = Math.max(NEGLIGIBLE_STEPS * set.itemsPerStep, NEGLIGIBLE_SHARE * itemsAt(goal));
    const shortfallOf = (lane: number) => {
      const position = this.#positionOf(view, set, lane);
      // The length of a stream's epoch is unknown.
      if (set.size === 0 && position[1] !== goal[1]) return position[1] < goal[1] ? Number.POSITIVE_INFINITY : 0;
      return Math.max(0, itemsAt(goal) - itemsAt(position)) / LANES_PER_SHARE;
    };
    return Array.from({ length: this.#init.shares }, (_, shard) => shard).filter(
      (shard) => lanesOfShare(shard).reduce((sum, lane) => sum + shortfallOf(lane), 0) > negligible,
    );
  }

  /** Returns the positions of all lanes, because their peers may not return. After a restart, each has its own share. */
  save(): DataLedger | undefined {
    const { shares } = this.#init;
    const all = new LaneTable(shares);
    for (const table of [this.#own, this.#currentView().announced]) all.merge(table.select());
    const sets = all.select();
    return sets.length === 0 ? undefined : { shares, furtherSteps: this.furtherSteps, handovers: [], sets };
  }

  restore(saved: DataLedger): void {
    this.furtherSteps = saved.furtherSteps;
    if (saved.shares === this.#init.shares) this.#own.merge(saved.sets);
    else this.#own.convert(saved);
  }

  /** A peer that is added to a run plans more shares than the others. */
  #adoptOtherSplit(): void {
    const { shares, isTrusted } = this.#init;
    const other = this.#members.live().find(({ status }) => status?.data && status.data.shares !== shares);
    if (isTrusted && other !== undefined) this.#own.convert(other.status!.data!);
  }

  #currentView(): View {
    const version = this.#members.statuses + this.#members.generation;
    if (this.#view?.version !== version) this.#view = { version, value: this.#readStatuses() };
    return this.#view.value;
  }

  #readStatuses(): View {
    const { shares, isTrusted } = this.#init;
    const own = this.#shard.number;
    const announced = new LaneTable(shares);
    for (const { status, past } of this.#members.all()) {
      for (const { data, shard } of status === null ? [] : [status, ...past]) {
        if (data?.shares !== shares) continue;
        announced.merge(data.sets, (lane) => isTrusted || (shareOfLane(lane) === shard && shard !== own));
        if (isTrusted) for (const handover of data.handovers) this.#mergeHandover(handover);
      }
    }
    const holders = new LaneHolders(own, shares, this.#members.all(), this.#handovers);
    const held = new Set<number>();
    for (let lane = 0; lane < shares * LANES_PER_SHARE; lane++) if (holders.holderOf(lane) === own) held.add(lane);
    return { holders, announced, held };
  }

  #mergeHandover(handover: Handover): void {
    const [lane, count, holder] = handover;
    const { shares } = this.#init;
    const [, knownCount, knownHolder] = this.#handovers.get(lane) ?? [lane, 0, shares];
    const isLater = count > knownCount || (count === knownCount && holder > knownHolder);
    if (!isLater || !canHandOver(lane) || shareOfLane(lane) >= shares || holder >= shares) return;
    this.#handovers.set(lane, handover);
    this.#given.delete(lane);
  }

  #lanesToPassOn(view: View): Map<number, number> {
    const { holders } = view;
    const set = this.#latest;
    if (set === undefined) return new Map();
    const positions = new Map(holders.training.map((shard) => [shard, [] as LanePosition[]]));
    for (let each = 0; each < this.#init.shares * LANES_PER_SHARE; each++)
      positions.get(holders.holderOf(each))?.push(this.#positionOf(view, set, each));
    // On a slow link, updates arrive far more often than status messages.
    const laterSteps = new Map(
      this.#members.live().flatMap(({ status, samples }) => {
        return status === null ? [] : [[status.shard, (samples - status.samples) / this.#init.batchSize] as const];
      }),
    );
    return this.#balance.handovers(this.#shard.number, positions, set, (shard) => laterSteps.get(shard) ?? 0);
  }

  #positionOf({ announced }: View, set: DataSetId, lane: number): LanePosition {
    const own = this.#own.get(set, lane) ?? [lane, 0, 0];
    const other = announced.get(set, lane);
    return isAhead(own, other) ? own : other!;
  }
}
