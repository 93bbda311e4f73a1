import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { Manifest } from '../../src/manifest.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { EventFeed } from './event-feed.ts';
import type { EventSink, RunEvent } from './event-sink.ts';
import { PrometheusMetrics } from './prometheus.ts';

/** Where `murmur watch` finds a peer's events. */
export const EVENTS_PATH = '/events';

/** Who asks for metrics or watches, all together. */
const MOST_CONNECTIONS = 64;

/** What a peer tells over HTTP: metrics for Prometheus, and its events for a live page. */
export class HttpEndpoint implements EventSink {
  readonly #metrics = new PrometheusMetrics();
  readonly #feed: EventFeed;
  readonly #server: Server;

  private constructor(manifest: Manifest) {
    this.#feed = new EventFeed(manifest);
    this.#server = createServer(async ({ url }, response) => {
      const path = url?.split('?')[0];
      if (path === '/metrics') {
        response.setHeader('content-type', this.#metrics.contentType).end(await this.#metrics.text());
      } else if (path === EVENTS_PATH) this.#feed.serve(response);
      else response.writeHead(404).end(`see /metrics and ${EVENTS_PATH}\n`);
    });
    this.#server.maxConnections = MOST_CONNECTIONS;
  }

  /** Throws CONFIG_INVALID where the port is not to be had. */
  static async start(manifest: Manifest, port: number): Promise<HttpEndpoint> {
    const endpoint = new HttpEndpoint(manifest);
    try {
      await once(endpoint.#server.listen(port), 'listening');
    } catch (error) {
      const problem = `port ${port} is not to be had (${(error as NodeJS.ErrnoException).code})`;
      throw new MurmurError({ code: 'CONFIG_INVALID', field: '--metrics', problem, hint: 'choose another one' });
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
