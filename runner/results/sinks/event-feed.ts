import type { ServerResponse } from 'node:http';
import type { EventSink, RunEvent } from '../../events/event-sink.ts';

/** The first events are always kept, because they identify the peer. */
const FIRST_EVENTS = 64;
/** The number of recent events that are kept, which covers an hour or more. */
const LATEST_EVENTS = 4_096;

/** A client with more unread data than this is disconnected, so that it cannot exhaust the peer's memory. */
const MAX_BUFFERED_BYTES = 2 ** 25;

/** Streams a peer's events to HTTP clients: first a header that describes the run, then recent events, then each new event. */
export class EventFeed implements EventSink {
  readonly #header: object;
  #events: RunEvent[] = [];
  readonly #listeners = new Set<ServerResponse>();

  /** @param header the manifest, or the `run` and `digest` of a user's own training loop */
  constructor(header: object) {
    this.#header = header;
  }

  event(event: RunEvent): void {
    this.#events.push(event);
    if (this.#events.length >= FIRST_EVENTS + 2 * LATEST_EVENTS) {
      this.#events = [...this.#events.slice(0, FIRST_EVENTS), ...this.#events.slice(-LATEST_EVENTS)];
    }
    for (const listener of this.#listeners) {
      if (listener.writableLength > MAX_BUFFERED_BYTES) listener.destroy();
      else listener.write(lineOf(event));
    }
  }

  end(): void {
    for (const listener of this.#listeners) listener.end();
  }

  serve(response: ServerResponse): void {
    response.setHeader('content-type', 'application/x-ndjson');
    response.write(lineOf(this.#header));
    for (const event of this.#events) response.write(lineOf(event));
    this.#listeners.add(response);
    response.on('close', () => this.#listeners.delete(response));
  }
}

const lineOf = (value: object) => `${JSON.stringify(value)}\n`;
