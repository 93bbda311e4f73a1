import type { UpdateSource } from '../protocols/updates/update-source.ts';
import { type Clock, sleep } from '../src/support/clock.ts';
import { firstNotified, Notifier, Timeout } from '../src/support/notifier.ts';
import { PeriodicTasks } from '../src/support/periodic-tasks.ts';
import type { Inbox } from './feeds/inbox.ts';
import type { Member } from './membership/member.ts';
import type { Members } from './membership/members.ts';

/**
 * A peer lingers no longer than this, and so much more for each planned peer: a healthy swarm is done in well under a second,
 * a broken one never. Of 64 on one machine, which all evaluate then, some lacked updates after 20 s.
 */
const LINGER_MS = 15_000;
const LINGER_MS_PER_PEER = 500;

export function lingerMs(plannedPeers: number): number {
  return LINGER_MS + LINGER_MS_PER_PEER * plannedPeers;
}

/** One that is asked to leave is often ended by force soon: Slurm and Kubernetes give 30 s for all that it has to do. */
const MAX_LINGER_ALONE_MS = 10_000;

/**
 * Gossip may lose a word, and others wait for it: a peer that lingers repeats what it has at such intervals, and so much longer
 * ones for each planned peer, since everybody hears everybody.
 */
const RETELL_MS = 2_000;
const RETELL_MS_PER_PEER = 20;

export function retellMs(plannedPeers: number): number {
  return RETELL_MS + RETELL_MS_PER_PEER * plannedPeers;
}

/** Who stops many peers stops them within this: they wait for one another's word, and end with the same updates. */
export const TOGETHER_MS = 1_000;

export interface GracefulShutdownComponents {
  readonly clock: Clock;
  readonly members: Members;
  readonly inbox: Inbox;
  readonly source: UpdateSource;
}

export interface GracefulShutdownInit {
  /** Peers of the run, this one included. */
  readonly planned: number;
  /** Updates published by this peer under its present origin. */
  readonly published: () => number;
  /** Whether the others train on without this peer, rather than finish as well. */
  readonly alone: boolean;
  /** Whether others pass this peer's updates on, so that they are safe with those who take them here. */
  readonly relayed: boolean;
  /** Whether anything has arrived that is not applied. */
  readonly waiting: () => boolean;
  /** Applies what has arrived. */
  readonly absorb: () => Promise<void>;
  /** Tells everyone what is applied here. */
  readonly announce: () => void;
}

/**
 * The quiet end of a run: stays until every live peer has what this one has and the other way round, or a timeout. A
 * finishing peer says what it has by its vector's digest, one that trains on by what it has taken.
 *
 * @returns whether all was covered
 */
export async function shutDownGracefully(
  components: GracefulShutdownComponents,
  init: GracefulShutdownInit,
): Promise<boolean> {
  const { clock, members, inbox, source } = components;
  const mostMs = lingerMs(init.planned);
  const patience = new Timeout(clock, init.alone ? Math.min(MAX_LINGER_ALONE_MS, mostMs) : mostMs);
  /** Of all that was applied here since: whoever trains on again had seen one of them. */
  const told = new Set<string>();
  const covered = (member: Member) => {
    const { name, status, past } = member;
    if (init.published() === 0 && inbox.arrived.isEmpty()) return true;
    const applied = status?.applied;
    const before = applied ? undefined : past[0]?.applied?.digest;
    if (before !== undefined && told.has(before)) return true;
    // Most that differ do so in their number, which is told sooner than a digest.
    if (applied?.updates === inbox.taken.total() && applied.digest === inbox.taken.digest()) return true;
    // Who is quiet may be gone: that it surely is shows later, among many after a minute.
    if (!init.alone) return members.isQuiet(member);
    if (applied) return false;
    if (!init.relayed || source.serves(name)) return source.hasTaken(name, init.published());
    return members.live().some((other) => source.hasTaken(other.name, init.published()));
  };
  /** Before that nobody can use its word, and many peers would give it after every update. */
  const hasAll = forAllLive(
    members,
    ({ status }) => status === null || inbox.taken.get(status.origin) >= status.published,
  );
  const areCovered = forAllLive(members, covered);
  let isTold = false;
  const tasks = new PeriodicTasks(clock);
  const again = new Notifier();
  tasks.every(retellMs(init.planned), () => {
    isTold = false;
    again.notify();
  });
  init.announce();
  if (init.alone && members.live().length > 0) await sleep(clock, TOGETHER_MS);
  try {
    while (!patience.isOver) {
      if (init.waiting()) {
        await init.absorb();
        isTold = false;
        continue;
      }
      if (!isTold && hasAll()) {
        init.announce();
        told.add(inbox.taken.digest());
        isTold = true;
      }
      if (areCovered()) return true;
      await firstNotified([inbox.arrivals, members.changes, source.progress, again, patience]);
    }
    return false;
  } finally {
    tasks.stop();
    patience.cancel();
  }
}

/**
 * Tells whenever it is asked whether a test holds for all live peers. The one for which it failed last is looked at first: each
 * of many words that come meanwhile would else have all of them gone through.
 */
function forAllLive(members: Members, test: (member: Member) => boolean): () => boolean {
  let failed: Member | undefined;
  return () => {
    if (failed?.live && !test(failed)) return false;
    failed = members.live().find((member) => !test(member));
    return failed === undefined;
  };
}
