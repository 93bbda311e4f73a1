import type { PeerEvent } from '../../peer/events/events.ts';

/** The events that a process emits a few times at most, or on which the reading of a log depends. */
const KEPT_EVENTS: readonly PeerEvent['type'][] = [
  ...(['listening', 'ready', 'restored', 'started', 'compressing'] as const),
  ...(['converged', 'finishing', 'finished', 'result'] as const),
];

/** Scripts choose the names of their values, and so the number of a peer's series. */
export const MAX_SERIES = 1024;

/** Returns what a peer's recurring events have in common if a later one supersedes this one, or null if it has to be kept. */
export function seriesOf(event: PeerEvent): string | null {
  if (KEPT_EVENTS.includes(event.type) || (event.type === 'warning' && event.code === 'TARGET_LOST')) return null;
  if (event.type === 'member') return `member ${event.member} ${event.state}`;
  return `${event.type} ${'values' in event ? Object.keys(event.values) : 'code' in event ? event.code : ''}`;
}
