import type { Footprint, PeerEvent } from '../../peer/events/events.ts';
import { type TrafficKind, trafficKinds } from '../../protocols/traffic.ts';

/** What a peer counted in its earlier processes and does not count on. */
export interface Totals {
  readonly rounds: number;
  readonly samples: number;
  readonly bytesSent: number;
  readonly bytesReceived: number;
  /** Null where none was told. */
  readonly footprint: Footprint | null;
}

/** An event as it would be had the peer been one process all the time. */
export function countedOn(event: PeerEvent, earlier: Totals): PeerEvent {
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
    case 'converged':
      return { ...event, bytesSent: event.bytesSent + earlier.bytesSent };
    default:
      return event;
  }
}

function sums(told: Omit<Totals, 'rounds'>, earlier: Totals): Omit<Totals, 'rounds'> {
  return {
    samples: told.samples + earlier.samples,
    bytesSent: told.bytesSent + earlier.bytesSent,
    bytesReceived: told.bytesReceived + earlier.bytesReceived,
    footprint: told.footprint && earlier.footprint ? addFootprint(told.footprint, earlier.footprint) : told.footprint,
  };
}

/** What is there at a moment stays as it is told. */
function addFootprint(told: Footprint, earlier: Footprint): Footprint {
  const kinds = trafficKinds.map((kind): [TrafficKind, number] => [
    kind,
    told.sentByKind[kind] + earlier.sentByKind[kind],
  ]);
  return {
    ...told,
    sentByKind: Object.fromEntries(kinds) as Footprint['sentByKind'],
    // Not known in all where one of them did not tell.
    headBytes:
      told.headBytes === undefined || earlier.headBytes === undefined ? undefined : told.headBytes + earlier.headBytes,
    publishedBytes: told.publishedBytes + earlier.publishedBytes,
    publishedPayloadBytes: told.publishedPayloadBytes + earlier.publishedPayloadBytes,
  };
}
