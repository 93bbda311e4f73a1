import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { MurmurError } from '../../../src/support/errors.ts';
import type { EventSink, RunEvent } from '../../events/event-sink.ts';
import { EventFeed } from './event-feed.ts';
import { PrometheusMetrics } from './prometheus.ts';

/** The path from which `murmur watch` reads a peer's events. */
export const EVENTS_PATH = '/events';

/** The limit on simultaneous clients, for metrics and events together. */
const MAX_CONNECTIONS = 64;

/** A peer's HTTP server. It serves Prometheus metrics and the event stream for `murmur watch`. */
export class HttpEndpoint implements EventSink {
  readonly #metrics = new PrometheusMetrics();
  readonly #feed: EventFeed;
  readonly #server: Server;

  private constructor(header: object) {
    this.#feed = new EventFeed(header);
    this.#server = createServer(async ({ url }, response) => {
      const path = url?.split('?')[0];
      if (path === '/metrics') {
        response.setHeader('content-type', this.#metrics.contentType).end(await this.#metrics.text());
      } else if (path === EVENTS_PATH) this.#feed.serve(response);
      else response.writeHead(404).end(`see /metrics and ${EVENTS_PATH}\n`);
    });
    this.#server.maxConnections = MAX_CONNECTIONS;
  }

  /**
   * Throws CONFIG_INVALID if the port is unavailable.
   *
   * @param header the first line of the event stream
   * @param field the flag or option that chose the port
   */
  static async start(header: object, port: number, field = '--metrics'): Promise<HttpEndpoint> {
    const endpoint = new HttpEndpoint(header);
    try {
      await once(endpoint.#server.listen(port), 'listening');
    } catch (error) {
      const problem = `cannot listen on port ${port} (${(error as NodeJS.ErrnoException).code})`;
      throw new MurmurError({ code: 'CONFIG_INVALID', field, problem, hint: 'choose another port' });
    }
    return endpoint;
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
