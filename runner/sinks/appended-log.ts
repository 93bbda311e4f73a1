import { appendFileSync, closeSync, mkdirSync, openSync } from 'node:fs';
import { dirname } from 'node:path';
import { MurmurError } from '../../src/support/errors.ts';
import { printable } from '../../src/support/printable.ts';
import type { EventSink, RunEvent } from './event-sink.ts';

/** Appends events to a JSON Lines file. Writes are synchronous, so the log is complete even if the peer is killed. */
export class AppendedLog implements EventSink {
  readonly #path: string;
  /** Null once the file is closed. */
  #descriptor: number | null;

  /** Throws CONFIG_INVALID if the file is not writable. */
  constructor(path: string) {
    this.#path = path;
    try {
      mkdirSync(dirname(path), { recursive: true });
      this.#descriptor = openSync(path, 'a');
    } catch (error) {
      const problem = this.#problem(error);
      throw new MurmurError({ code: 'CONFIG_INVALID', field: 'events', problem, hint: 'choose a writable file' });
    }
  }

  event(event: RunEvent): void {
    if (this.#descriptor === null) return;
    try {
      appendFileSync(this.#descriptor, `${JSON.stringify(event)}\n`);
    } catch (error) {
      // A log with a gap would be misread, so logging stops for good.
      process.stderr.write(`murmur: warning: ${printable(this.#problem(error))}; training continues without a log\n`);
      this.end();
    }
  }

  end(): void {
    if (this.#descriptor !== null) closeSync(this.#descriptor);
    this.#descriptor = null;
  }

  #problem(error: unknown): string {
    return `cannot write ${this.#path} (${(error as NodeJS.ErrnoException).code})`;
  }
}
