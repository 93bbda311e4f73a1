import { appendFileSync, closeSync, mkdirSync, openSync } from 'node:fs';
import { dirname } from 'node:path';
import { MurmurError } from '../../../src/support/errors.ts';
import { printable } from '../../../src/support/printable.ts';
import { explainWriteError } from '../../../src/system/write-errors.ts';
import type { EventSink, RunEvent } from '../../events/event-sink.ts';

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
      throw new MurmurError({ code: 'CONFIG_INVALID', field: 'events', ...this.#explain(error) });
    }
  }

  event(event: RunEvent): void {
    if (this.#descriptor === null) return;
    try {
      appendFileSync(this.#descriptor, `${JSON.stringify(event)}\n`);
    } catch (error) {
      // A log with a gap would be misread, so logging stops for good.
      this.#warn(error, 'training continues without a log');
      this.end();
    }
  }

  end(): void {
    try {
      if (this.#descriptor !== null) closeSync(this.#descriptor);
    } catch (error) {
      // A network file system may report a full disk only now.
      this.#warn(error, 'the log is incomplete');
    }
    this.#descriptor = null;
  }

  #warn(error: unknown, effect: string): void {
    const { problem, hint } = this.#explain(error);
    process.stderr.write(`murmur: warning: ${printable(`${problem}, so ${effect}; ${hint}`)}\n`);
  }

  #explain(error: unknown): { problem: string; hint: string } {
    const { cause, hint } = explainWriteError(error, dirname(this.#path), 'choose another file for the events');
    return { problem: `cannot write ${this.#path} (${cause})`, hint };
  }
}
