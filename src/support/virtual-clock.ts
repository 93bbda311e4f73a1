import type { Clock } from './clock.ts';
import { MurmurError } from './errors.ts';

interface Event {
  readonly atMs: number;
  /** Events of one instant run in the order in which they were scheduled. */
  readonly order: number;
  /** Null once cancelled: it stays in the heap until its time comes, for most that are cancelled are due soon. */
  action: (() => void) | null;
}

/** So many events pass before the process is let look at signals and sockets: that takes as long as ten of them. */
const EVENTS_PER_TURN = 1024;
/** Or so much time on the wall: where a large network trains, those events take many minutes. */
const LONGEST_TURN_MS = 100;
/** Cancelled events are cleared away once there are this many, and more than there are others. */
const MIN_CANCELLED = 1024;

const DONE = Promise.resolve();

/**
 * Time of a simulation: it stands still while anything computes and jumps to the next event when nothing does.
 * A program whose every wait goes through this clock replays identically; waiting for real I/O or another thread
 * breaks that, for the clock cannot see it, unless this thread stands still meanwhile.
 */
export class VirtualClock implements Clock {
  #nowMs: number;
  #scheduled = 0;
  /** A binary heap, the next event at its top. */
  #events: Event[] = [];
  /** Their times once more, in the same order, close together: in a swarm of a thousand each event looked at is far away in memory. */
  #times: number[] = [];
  #cancelled = 0;
  readonly #wall: Pick<Clock, 'nowMs'>;

  /** @param wall changes nothing that is simulated */
  constructor(startMs = 0, wall: Pick<Clock, 'nowMs'> = { nowMs: () => 0 }) {
    this.#wall = wall;
    this.#nowMs = startMs;
  }

  nowMs(): number {
    return this.#nowMs;
  }

  after(delayMs: number, action: () => void): () => void {
    const event: Event = { atMs: this.#nowMs + Math.max(0, delayMs), order: this.#scheduled++, action };
    this.#rise(event);
    return () => {
      if (event.action === null) return;
      event.action = null;
      this.#cancelled++;
      if (this.#cancelled > MIN_CANCELLED && 2 * this.#cancelled > this.#events.length) this.#clearCancelled();
    };
  }

  /**
   * Runs events until `until` settles, and settles as it did. Throws TIMED_OUT where that cannot happen any more
   * because nothing is scheduled, or where it would take more than `limitMs` of virtual time.
   */
  run<T>(until: Promise<T>, limitMs = Number.POSITIVE_INFINITY): Promise<T> {
    const endMs = this.#nowMs + limitMs;
    let settled = false;
    const settle = () => {
      settled = true;
    };
    until.then(settle, settle);
    return new Promise<T>((resolve, reject) => {
      let [events, turnEndMs] = [0, 0];
      const beginTurn = () => {
        [events, turnEndMs] = [0, this.#wall.nowMs() + LONGEST_TURN_MS];
        step();
      };
      // Ticks run when every promise that can settle has settled, those included that settle meanwhile.
      const goOn = () => process.nextTick(step);
      const step = () => {
        if (settled) return resolve(until);
        try {
          this.#runNext(endMs, limitMs);
        } catch (error) {
          return reject(error);
        }
        // Immediates do so, too, and sockets, timers and signals have their turn before.
        if (++events === EVENTS_PER_TURN || this.#wall.nowMs() >= turnEndMs) setImmediate(beginTurn);
        else void DONE.then(goOn);
      };
      setImmediate(beginTurn);
    });
  }

  #runNext(endMs: number, limitMs: number): void {
    const next = this.#next();
    if (next === undefined) throw timedOut('an event, with none scheduled', limitMs, 'look for a wait in a circle');
    if (next.atMs > endMs) throw timedOut('the end of the simulation', limitMs, 'raise the limit on virtual time');
    this.#removeTop();
    this.#nowMs = next.atMs;
    const { action } = next;
    // Whoever cancels it from now on is too late.
    next.action = null;
    action!();
  }

  /** The next event that was not cancelled, left at the top. */
  #next(): Event | undefined {
    while (this.#events[0]?.action === null) {
      this.#removeTop();
      this.#cancelled--;
    }
    return this.#events[0];
  }

  #removeTop(): void {
    const last = this.#events.pop()!;
    this.#times.pop();
    if (this.#events.length > 0) this.#sink(last);
  }

  /** In order of time, a list is a heap. */
  #clearCancelled(): void {
    this.#events = this.#events.filter(({ action }) => action !== null).sort((a, b) => (isBefore(a, b) ? -1 : 1));
    this.#times = this.#events.map(({ atMs }) => atMs);
    this.#cancelled = 0;
  }

  /** Puts an event behind all others, and then where it belongs. */
  #rise(event: Event): void {
    const [events, times] = [this.#events, this.#times];
    const { atMs } = event;
    let place = events.length;
    while (place > 0) {
      const parent = (place - 1) >>> 1;
      // Of one instant it is the last to be scheduled.
      if (atMs >= times[parent]!) break;
      events[place] = events[parent]!;
      times[place] = times[parent]!;
      place = parent;
    }
    events[place] = event;
    times[place] = atMs;
  }

  /** Puts an event in the place of the first, and then where it belongs. */
  #sink(event: Event): void {
    const [events, times] = [this.#events, this.#times];
    const { length } = events;
    const { atMs } = event;
    let place = 0;
    for (let child = 1; child < length; child = 2 * place + 1) {
      if (child + 1 < length && this.#isBefore(child + 1, child)) child++;
      if (atMs < times[child]! || (atMs === times[child] && isBefore(event, events[child]!))) break;
      events[place] = events[child]!;
      times[place] = times[child]!;
      place = child;
    }
    events[place] = event;
    times[place] = atMs;
  }

  #isBefore(place: number, other: number): boolean {
    const [atMs, otherMs] = [this.#times[place]!, this.#times[other]!];
    return atMs < otherMs || (atMs === otherMs && isBefore(this.#events[place]!, this.#events[other]!));
  }
}

function isBefore(a: Event, b: Event): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order);
}

function timedOut(waitedFor: string, timeoutMs: number, hint: string): MurmurError {
  return new MurmurError({ code: 'TIMED_OUT', waitedFor, timeoutMs, hint });
}
