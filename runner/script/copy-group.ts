import { systemClock } from '../../src/support/system-clock.ts';
import type { CopyInit } from './copy.ts';
import { Copy } from './copy.ts';

/** How long a copy has to exit after it is asked to stop. */
const STOP_TIMEOUT_MS = 10_000;

/** The copies that a run has started on this machine. None of them outlives this process. */
export class CopyGroup {
  readonly copies: Copy[] = [];
  readonly #starts: Promise<unknown>[] = [];

  constructor() {
    // A second Ctrl-C exits immediately.
    process.on('exit', this.#kill);
  }

  /** Throws CONFIG_INVALID if the program cannot be started. */
  start(init: CopyInit): Promise<Copy> {
    const starting = Copy.start(init);
    this.#starts.push(
      starting.then(
        (copy) => this.copies.push(copy),
        () => {},
      ),
    );
    return starting;
  }

  allEnded(): Promise<unknown> {
    return Promise.all(this.copies.map(({ ended }) => ended));
  }

  /** Sends `signal`, and SIGKILL after a timeout. Resolves when every copy has ended. */
  async stop(signal: NodeJS.Signals): Promise<void> {
    await Promise.all(this.#starts);
    for (const copy of this.copies) copy.signal(signal);
    const cancel = systemClock.after(STOP_TIMEOUT_MS, this.#kill);
    await this.allEnded();
    cancel();
    process.off('exit', this.#kill);
  }

  readonly #kill = (): void => {
    for (const copy of this.copies) copy.signal('SIGKILL');
  };
}
