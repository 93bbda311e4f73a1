import type { Footprint, PeerEvent, PeerReport } from '../../peer/events/events.ts';
import { type TrafficKind, trafficKinds } from '../../protocols/traffic.ts';

/** The counters of a peer's earlier processes. A restarted process counts from zero again. */
export type Totals = Pick<PeerReport, 'rounds' | 'samples' | 'bytesSent' | 'bytesReceived' | 'footprint'>;

/** Adds the earlier processes' counters to an event, as if the peer had never restarted. */
export function withEarlierTotals(event: PeerEvent, earlier: Totals): PeerEvent {
  switch (event.type) {
    case 'progress': {
      const { progress } = event;
      return {
        ...event,
        progress: { ...progress, round: progress.round + earlier.rounds, ...sums(progress, earlier) },
      };
    }
    case 'finished': {
      const { report } = event;
      return { ...event, report: { ...report, rounds: report.rounds + earlier.rounds, ...sums(report, earlier) } };
    }
    case 'evaluation':
    case 'logged':
    case 'converged':
      return { ...event, bytesSent: event.bytesSent + earlier.bytesSent };
    default:
      return event;
  }
}

function sums(current: Omit<Totals, 'rounds'>, earlier: Totals): Omit<Totals, 'rounds'> {
  return {
    samples: current.samples + earlier.samples,
    bytesSent: current.bytesSent + earlier.bytesSent,
    bytesReceived: current.bytesReceived + earlier.bytesReceived,
    footprint:
      current.footprint && earlier.footprint ? addFootprint(current.footprint, earlier.footprint) : current.footprint,
  };
}

/** Adds up the cumulative counters. Gauges, such as memory use, keep their current values. */
function addFootprint(current: Footprint, earlier: Footprint): Footprint {
  const kinds = trafficKinds.map((kind): [TrafficKind, number] => [
    kind,
    current.sentByKind[kind] + earlier.sentByKind[kind],
  ]);
  return {
    ...current,
    sentByKind: Object.fromEntries(kinds) as Footprint['sentByKind'],
    // The total is unknown if either process did not report it.
    headBytes:
      current.headBytes === undefined || earlier.headBytes === undefined
        ? undefined
        : current.headBytes + earlier.headBytes,
    publishedBytes: current.publishedBytes + earlier.publishedBytes,
    publishedPayloadBytes: current.publishedPayloadBytes + earlier.publishedPayloadBytes,
  };
}
