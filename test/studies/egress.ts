import type { PeerEvent } from '../../peer/events/events.ts';
import type { PeerName } from '../../src/sum/origin.ts';

/** The events from which egress is computed. */
export type EgressEvent = Extract<PeerEvent, { type: 'progress' | 'finishing' }>;

/** The startup period to ignore. Until peers have found their neighbors, some of them relay for many others. */
export const SETTLING_MS = 10_000;

/** Each peer's bytes sent per second, from the end of the startup period until the first peer finishes. */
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
    const first = course[0]!;
    const last = course.at(-1)!;
    return last.atMs > first.atMs ? [(1000 * (last.bytesSent - first.bytesSent)) / (last.atMs - first.atMs)] : [];
  });
}
