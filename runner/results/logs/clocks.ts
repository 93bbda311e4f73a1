import type { PeerEvent, Quantiles } from '../../../peer/events/events.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import type { PeerProcessLog } from './peer-process-log.ts';

/** How far one clock is ahead of another, and the uncertainty of that estimate. */
interface Lead {
  readonly leadMs: number;
  readonly errorMs: number;
}

/** Clocks within this tolerance count as agreeing. */
const TOLERANCE_MS = 1_000;

/**
 * Estimates how far each peer's clock is ahead of the clock that most peers agree with.
 *
 * As in NTP, the offset between two peers is half the difference of their one-way measurements, and its uncertainty is
 * half their sum. Older logs lack these measurements, so the times at which two peers logged each other's arrival are
 * used instead. An offset smaller than its uncertainty is returned as 0. Peers with no measurements that link them to
 * the others are omitted.
 *
 * @param meetingErrorMs how far apart in time two peers may log the same meeting
 */
export function clockLeads(logs: readonly PeerProcessLog[], meetingErrorMs: number): Map<PeerName, number> {
  const observations = new Map<PeerName, ClockObservations>();
  for (const { peer, events } of logs) {
    const of = observations.getOrInsert(peer, { leads: new Map(), meetings: new Map() });
    for (const event of events) note(of, event);
  }
  const names = [...observations.keys()];
  const between = (one: PeerName, other: PeerName) =>
    leadOver(observations.get(one)!, observations.get(other)!, one, other, meetingErrorMs);
  const first = leadsFrom(names[0]!, names, between);
  const agreeing = (name: PeerName) => {
    const { leadMs } = first.get(name)!;
    return [...first.values()].filter((other) => Math.abs(other.leadMs - leadMs) <= TOLERANCE_MS).length;
  };
  const reference = [...first.keys()].reduce((best, name) => (agreeing(name) > agreeing(best) ? name : best));
  return new Map(
    [...leadsFrom(reference, names, between)].map(([name, { leadMs, errorMs }]) => [
      name,
      Math.abs(leadMs) > errorMs ? Math.round(leadMs) : 0,
    ]),
  );
}

interface ClockObservations {
  /** For each other peer, the smallest observed difference between local receive time and remote send time. */
  readonly leads: Map<PeerName, number>;
  readonly meetings: Map<PeerName, number[]>;
}

function note({ leads, meetings }: ClockObservations, event: PeerEvent): void {
  if (event.type === 'progress') {
    for (const [name, leadMs] of Object.entries(event.progress.clockLeadsMs ?? {})) {
      leads.set(name, Math.min(leadMs, leads.get(name) ?? leadMs));
    }
  } else if (event.type === 'member' && (event.state === 'joined' || event.state === 'back')) {
    meetings.getOrInsert(event.member, []).push(event.atMs);
  }
}

function leadOver(
  one: ClockObservations,
  other: ClockObservations,
  oneName: PeerName,
  otherName: PeerName,
  meetingErrorMs: number,
): Lead | null {
  const ahead = one.leads.get(otherName);
  const behind = other.leads.get(oneName);
  if (ahead !== undefined && behind !== undefined) {
    return { leadMs: (ahead - behind) / 2, errorMs: Math.max(0, (ahead + behind) / 2) };
  }
  // Two peers may have met several times, and the logs do not show which entries match. Assume the smallest offset.
  const differences = (one.meetings.get(otherName) ?? []).flatMap((here) =>
    (other.meetings.get(oneName) ?? []).map((there) => here - there),
  );
  if (differences.length === 0) return null;
  const leadMs = differences.reduce((least, each) => (Math.abs(each) < Math.abs(least) ? each : least));
  return { leadMs, errorMs: meetingErrorMs };
}

/** Each peer's offset from `from`, along the path with the smallest total uncertainty (Dijkstra's algorithm). */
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

/** Shifts all event times to one clock by subtracting each peer's lead. Peers without a known lead are unchanged. */
export function setClocks(logs: readonly PeerProcessLog[], leads: ReadonlyMap<PeerName, number>): PeerProcessLog[] {
  const all = [...leads.values()];
  const least = Math.min(...all);
  const most = Math.max(...all);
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
 * Removes update ages if the clock offset exceeds half their median. Ages are measured across clocks and reported only
 * as quantiles over all origins, so they cannot be corrected afterward.
 */
function withoutAges(event: PeerEvent, clockOffMs: number): PeerEvent {
  const isReliable = (ages: Quantiles | null) => ages !== null && 2 * clockOffMs <= 1000 * ages.p50;
  if (event.type === 'progress' && !isReliable(event.progress.updateAgeSeconds)) {
    return { ...event, progress: { ...event.progress, updateAgeSeconds: null } };
  }
  if (event.type === 'finished' && !isReliable(event.report.updateAgeSeconds)) {
    return { ...event, report: { ...event.report, updateAgeSeconds: null } };
  }
  return event;
}
