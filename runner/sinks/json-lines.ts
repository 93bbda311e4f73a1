import type { EventSink, RunEvent } from './event-sink.ts';

/** One JSON object a line, for other programs. */
export class JsonLines implements EventSink {
  readonly #print: (line: string) => void;

  constructor(print: (line: string) => void) {
    this.#print = print;
  }

  event(event: RunEvent): void {
    this.#print(JSON.stringify(event));
  }

  end(): void {}
}
