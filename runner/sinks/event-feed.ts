import type { ServerResponse } from 'node:http';
import type { Manifest } from '../../src/manifest.ts';
import type { EventSink, RunEvent } from './event-sink.ts';

/** Of the first events, which tell who a peer is, and of the latest ones: an hour or more. */
const [FIRST_EVENTS, LATEST_EVENTS] = [64, 4_096];

/** What waits for a listener that does not read: beyond it the connection ends, or it would fill the peer's memory. */
const MOST_WAITING_BYTES = 2 ** 25;

/** Tells the events of a peer to whoever asks over HTTP: the manifest, those of late, then each as it comes. */
export class EventFeed implements EventSink {
  readonly #manifest: Manifest;
  #events: RunEvent[] = [];
  readonly #listeners = new Set<ServerResponse>();

  constructor(manifest: Manifest) {
    this.#manifest = manifest;
  }

  event(event: RunEvent): void {
    this.#events.push(event);
    if (this.#events.length >= FIRST_EVENTS + 2 * LATEST_EVENTS) {
      this.#events = [...this.#events.slice(0, FIRST_EVENTS), ...this.#events.slice(-LATEST_EVENTS)];
    }
    for (const listener of this.#listeners) {
      if (listener.writableLength > MOST_WAITING_BYTES) listener.destroy();
      else listener.write(lineOf(event));
    }
  }

  end(): void {
    for (const listener of this.#listeners) listener.end();
  }

  serve(response: ServerResponse): void {
    response.setHeader('content-type', 'application/x-ndjson');
    response.write(lineOf(this.#manifest));
    for (const event of this.#events) response.write(lineOf(event));
    this.#listeners.add(response);
    response.on('close', () => this.#listeners.delete(response));
  }
}

const lineOf = (value: object) => `${JSON.stringify(value)}\n`;
