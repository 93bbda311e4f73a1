import type { Server } from 'node:http';
import type { EventSink, RunEvent } from '../../events/event-sink.ts';
import { readMetricsToken } from '../../keys/metrics-token.ts';
import { type HttpAddress, serveHttp } from '../http-server.ts';
import { EventFeed } from './event-feed.ts';
import { PrometheusMetrics } from './prometheus.ts';

/** The path from which `murmur watch` reads a peer's events. */
export const EVENTS_PATH = '/events';

/** The limit on simultaneous clients, for metrics and events together. */
const MAX_CONNECTIONS = 64;

/** A peer's HTTP server. It serves Prometheus metrics and the event stream for `murmur watch`. */
export class HttpEndpoint implements EventSink {
  readonly #metrics: PrometheusMetrics;
  readonly #feed: EventFeed;
  readonly #server: Server;

  private constructor(metrics: PrometheusMetrics, feed: EventFeed, server: Server) {
    this.#metrics = metrics;
    this.#feed = feed;
    this.#server = server;
  }

  /**
   * Throws CONFIG_INVALID if the address or the token is unavailable.
   *
   * @param header the first line of the event stream
   * @param field the flag or option that chose the address
   */
  static async start(header: object, address: HttpAddress, field = '--metrics'): Promise<HttpEndpoint> {
    const [metrics, feed] = [new PrometheusMetrics(), new EventFeed(header)];
    const server = await serveHttp(
      { ...address, field, token: await readMetricsToken() },
      async ({ url }, response) => {
        const path = url?.split('?')[0];
        if (path === '/metrics') response.setHeader('content-type', metrics.contentType).end(await metrics.text());
        else if (path === EVENTS_PATH) feed.serve(response);
        else response.writeHead(404).end(`see /metrics and ${EVENTS_PATH}\n`);
      },
    );
    server.maxConnections = MAX_CONNECTIONS;
    return new HttpEndpoint(metrics, feed, server);
  }

  event(event: RunEvent): void {
    this.#metrics.event(event);
    this.#feed.event(event);
  }

  end(): void {
    this.#feed.end();
    this.#server.close();
    this.#server.closeIdleConnections();
  }
}
