import type { PeerEvent, Quantiles } from '../../peer/events/events.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { PeerProcessLog } from './peer-process-log.ts';

/** By how much one clock is ahead of another, and how far off that may be. In milliseconds. */
interface Lead {
  readonly leadMs: number;
  readonly errorMs: number;
}

/** Clocks that agree so well are one clock to whoever reads a report. */
const ALIKE_MS = 1_000;

/**
 * Finds by how much each peer's clock is ahead of the one that most agree with. Two peers' figures for each other tell it, as in
 * NTP: half of their difference, give or take half of their sum, which is the way. Older peers told none; of them only the moments are known at
 * which two met, which both tell. A lead that may be none is 0; peers that no figures link to the others are left out.
 *
 * @param meetingErrorMs how far apart two peers may tell that they met
 */
export function clockLeads(logs: readonly PeerProcessLog[], meetingErrorMs: number): Map<PeerName, number> {
  const told = new Map<PeerName, ToldOfOthers>();
  for (const { peer, events } of logs) {
    const of = told.get(peer) ?? { leads: new Map(), meetings: new Map() };
    told.set(peer, of);
    for (const event of events) note(of, event);
  }
  const names = [...told.keys()];
  const between = (one: PeerName, other: PeerName) =>
    leadOver(told.get(one)!, told.get(other)!, one, other, meetingErrorMs);
  const first = leadsFrom(names[0]!, names, between);
  const agreeing = (name: PeerName) => {
    const { leadMs } = first.get(name)!;
    return [...first.values()].filter((other) => Math.abs(other.leadMs - leadMs) <= ALIKE_MS).length;
  };
  const reference = [...first.keys()].reduce((best, name) => (agreeing(name) > agreeing(best) ? name : best));
  return new Map(
    [...leadsFrom(reference, names, between)].map(([name, { leadMs, errorMs }]) => [
      name,
      Math.abs(leadMs) > errorMs ? Math.round(leadMs) : 0,
    ]),
  );
}

interface ToldOfOthers {
  /** Of each other peer the least that this one's clock was ahead when something came. */
  readonly leads: Map<PeerName, number>;
  readonly meetings: Map<PeerName, number[]>;
}

function note({ leads, meetings }: ToldOfOthers, event: PeerEvent): void {
  if (event.type === 'progress') {
    for (const [name, leadMs] of Object.entries(event.progress.clockLeadsMs ?? {})) {
      leads.set(name, Math.min(leadMs, leads.get(name) ?? leadMs));
    }
  } else if (event.type === 'member' && (event.state === 'joined' || event.state === 'back')) {
    const times = meetings.get(event.member);
    if (times === undefined) meetings.set(event.member, [event.atMs]);
    else times.push(event.atMs);
  }
}

function leadOver(
  one: ToldOfOthers,
  other: ToldOfOthers,
  oneName: PeerName,
  otherName: PeerName,
  meetingErrorMs: number,
): Lead | null {
  const [ahead, behind] = [one.leads.get(otherName), other.leads.get(oneName)];
  if (ahead !== undefined && behind !== undefined) {
    return { leadMs: (ahead - behind) / 2, errorMs: Math.max(0, (ahead + behind) / 2) };
  }
  // Which of their meetings is which is not told: the least difference claims the least.
  const differences = (one.meetings.get(otherName) ?? []).flatMap((here) =>
    (other.meetings.get(oneName) ?? []).map((there) => here - there),
  );
  if (differences.length === 0) return null;
  const leadMs = differences.reduce((least, each) => (Math.abs(each) < Math.abs(least) ? each : least));
  return { leadMs, errorMs: meetingErrorMs };
}

/** Each peer's lead over `from`, along the chain of peers that tells it best. */
function leadsFrom(
  from: PeerName,
  names: readonly PeerName[],
  between: (one: PeerName, other: PeerName) => Lead | null,
): Map<PeerName, Lead> {
  const found = new Map<PeerName, Lead>();
  const open = new Map<PeerName, Lead>([[from, { leadMs: 0, errorMs: 0 }]]);
  const unseen = new Set(names);
  while (open.size > 0) {
    const [name, lead] = [...open].reduce((best, each) => (each[1].errorMs < best[1].errorMs ? each : best));
    open.delete(name);
    unseen.delete(name);
    found.set(name, lead);
    for (const other of unseen) {
      const step = between(other, name);
      if (step === null) continue;
      const errorMs = lead.errorMs + step.errorMs;
      if (errorMs < (open.get(other)?.errorMs ?? Number.POSITIVE_INFINITY)) {
        open.set(other, { leadMs: lead.leadMs + step.leadMs, errorMs });
      }
    }
  }
  return found;
}

/** Tells all events by one clock. `leads` are by how much each peer's own is ahead of it; of whom none is known, times stay. */
export function setClocks(logs: readonly PeerProcessLog[], leads: ReadonlyMap<PeerName, number>): PeerProcessLog[] {
  const all = [...leads.values()];
  const [least, most] = [Math.min(...all), Math.max(...all)];
  if (least === most) return [...logs];
  return logs.map((log) => {
    const leadMs = leads.get(log.peer) ?? 0;
    const furthestMs = Math.max(most - leadMs, leadMs - least);
    return {
      ...log,
      events: log.events.map((event) => withoutAges({ ...event, atMs: event.atMs - leadMs }, furthestMs)),
    };
  });
}

/**
 * A peer found out the ages of others' updates by comparing clocks, and tells them all together: they cannot be corrected. Where a clock is
 * off by a good part of what they tell, they tell nothing.
 */
function withoutAges(event: PeerEvent, clockOffMs: number): PeerEvent {
  const isTrue = (ages: Quantiles | null) => ages !== null && 2 * clockOffMs <= 1000 * ages.p50;
  if (event.type === 'progress' && !isTrue(event.progress.updateAgeSeconds)) {
    return { ...event, progress: { ...event.progress, updateAgeSeconds: null } };
  }
  if (event.type === 'finished' && !isTrue(event.report.updateAgeSeconds)) {
    return { ...event, report: { ...event.report, updateAgeSeconds: null } };
  }
  return event;
}
