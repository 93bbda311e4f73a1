import type { Metrics, MultiaddrConnection, Stream } from '@libp2p/interface';
import type { AbstractStream } from '@libp2p/utils';
import { type TrafficMeter, trafficKindOf } from '../../traffic.ts';

/** A no-op that can stand in for any kind of metric. */
const ignored = {
  update: () => {},
  increment: () => {},
  decrement: () => {},
  observe: () => {},
  reset: () => {},
  timer: () => () => {},
};
const ignore = () => ignored;

/**
 * Reports the bytes sent on each of a node's streams to a `TrafficMeter`, including gossip and libp2p's own streams. It
 * implements `Metrics` only because that is the one hook that sees every stream after protocol negotiation.
 */
export class StreamMeter implements Metrics {
  readonly #meter: TrafficMeter;

  constructor(meter: TrafficMeter) {
    this.#meter = meter;
  }

  trackProtocolStream(stream: Stream): void {
    // A circuit carries a whole connection, whose own streams are counted.
    if (stream.protocol.startsWith('/libp2p/circuit/')) return;
    const kind = trafficKindOf(stream.protocol, stream.direction === 'outbound');
    const internals = stream as AbstractStream;
    // Bytes are counted as they leave the write buffer, so that a slow transfer shows steady progress.
    const sendData = internals.sendData.bind(stream);
    internals.sendData = (data) => {
      const result = sendData(data);
      this.#meter.sent(kind, result.sentBytes);
      return result;
    };
    // The side that sends credit is the one that receives updates.
    if (kind !== 'credit') return;
    const onData = internals.onData.bind(stream);
    internals.onData = (data) => {
      this.#meter.updateBytesReceived += data.byteLength;
      onData(data);
    };
  }

  trackMultiaddrConnection(_connection: MultiaddrConnection): void {}

  readonly registerMetric = ignore;
  readonly registerMetricGroup = ignore;
  readonly registerCounter = ignore;
  readonly registerCounterGroup = ignore;
  readonly registerHistogram = ignore;
  readonly registerHistogramGroup = ignore;
  readonly registerSummary = ignore;
  readonly registerSummaryGroup = ignore;

  traceFunction<F>(_name: string, traced: F): F {
    return traced;
  }

  createTrace(): null {
    return null;
  }
}
