import type { PeerEvent } from '../../peer/events/events.ts';
import type { PeerName } from '../../src/sum/origin.ts';

/** What the egress of a run is computed from. */
export type EgressEvent = Extract<PeerEvent, { type: 'progress' | 'finishing' }>;

/** Peers that have just met still look for their neighbors: until they have found them, some relay for many. */
export const SETTLING_MS = 10_000;

/** What each peer sent a second, from its first word of progress after settling to its last before anybody finished. */
export function egressOf(events: readonly EgressEvent[]): number[] {
  const endMs = events.find(({ type }) => type === 'finishing')?.atMs ?? Number.POSITIVE_INFINITY;
  const startMs = SETTLING_MS + (events.find(({ type }) => type === 'progress')?.atMs ?? 0);
  const courses = new Map<PeerName, { readonly atMs: number; readonly bytesSent: number }[]>();
  for (const event of events) {
    if (event.type !== 'progress' || event.atMs < startMs || event.atMs > endMs) continue;
    const course = courses.get(event.peer) ?? [];
    courses.set(event.peer, course);
    course.push({ atMs: event.atMs, bytesSent: event.progress.bytesSent });
  }
  return [...courses.values()].flatMap((course) => {
    const [first, last] = [course[0]!, course.at(-1)!];
    return last.atMs > first.atMs ? [(1000 * (last.bytesSent - first.bytesSent)) / (last.atMs - first.atMs)] : [];
  });
}
