import type { PeerEvent, Progress } from '../../peer/events/events.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { MurmurError } from '../../src/support/errors.ts';
import type { Clock } from '../../src/system/clock.ts';

/** Far longer than any of the peers' own timeouts. */
const STALL_MS = 3_600_000;
/** Time is counted in ticks, so that a pause of the whole run, as by Ctrl-Z, counts as a single one. */
const TICK_MS = 60_000;
/** The other events also recur while nothing happens. */
const ADVANCES: readonly PeerEvent['type'][] = [
  'listening',
  'ready',
  'started',
  'evaluation',
  'transfer',
  'adopted',
  'finishing',
  'finished',
];

/** Detects that a run without a time limit is stuck, because no peer trains, evaluates or receives updates anymore. */
export class StallWatch implements Disposable {
  readonly #clock: Clock;
  readonly #busyMs: () => number;
  readonly #onStall: (error: MurmurError) => void;
  readonly #work = new Map<PeerName, number>();
  #idleMs = 0;
  #cancel: () => void;

  /** @param busyMs Returns the longest time for which a peer may work without a sign of it. */
  constructor(clock: Clock, busyMs: () => number, onStall: (error: MurmurError) => void) {
    this.#clock = clock;
    this.#busyMs = busyMs;
    this.#onStall = onStall;
    this.#cancel = clock.after(TICK_MS, () => this.#tick());
  }

  record(event: PeerEvent): void {
    if (ADVANCES.includes(event.type)) this.#idleMs = 0;
    if (event.type !== 'progress' || this.#work.get(event.peer) === workOf(event.progress)) return;
    this.#work.set(event.peer, workOf(event.progress));
    this.#idleMs = 0;
  }

  [Symbol.dispose](): void {
    this.#cancel();
  }

  #tick(): void {
    this.#idleMs += TICK_MS;
    if (this.#idleMs <= STALL_MS + this.#busyMs()) {
      this.#cancel = this.#clock.after(TICK_MS, () => this.#tick());
      return;
    }
    const hint = 'the run seems stuck; if it is only that slow, set limits.seconds, which replaces this check';
    const waitedFor = 'any peer to make progress';
    this.#onStall(new MurmurError({ code: 'TIMED_OUT', waitedFor, timeoutMs: this.#idleMs, hint }));
  }
}

/** A number that grows whenever a peer trains or applies an update. Bytes would also grow with futile attempts. */
function workOf({ samples, applied }: Progress): number {
  return Object.values(applied ?? {}).reduce((sum, updates) => sum + updates, samples);
}
