import { timedOut } from '../support/errors.ts';
import type { Clock } from './clock.ts';

interface Event {
  readonly atMs: number;
  /** Tie-breaker: events with the same time run in the order they were scheduled. */
  readonly order: number;
  /** Null if canceled. A canceled event stays in the heap, because most are due soon anyway. */
  action: (() => void) | null;
}

/** Yield to Node's event loop (signals, sockets) after this many events. One yield costs as much as ten events. */
const EVENTS_PER_TURN = 1024;
/** Also yield after this much real time, because with a large model that many events can take minutes. */
const MAX_TURN_MS = 100;
/** Canceled events are purged once there are more than this many and they make up over half of the heap. */
const MIN_CANCELED = 1024;

const DONE = Promise.resolve();

/**
 * The clock of a discrete-event simulation. Time stands still during computation and jumps to the next event when the
 * program is idle. A program replays identically if it waits only on this clock. Awaiting real I/O or another thread
 * breaks determinism, unless that happens inside `pauseFor`.
 */
export class VirtualClock implements Clock {
  #nowMs: number;
  #scheduled = 0;
  /** A binary min-heap ordered by time. */
  #events: Event[] = [];
  /** A parallel array of the events' times, which avoids cache misses in simulations of a thousand peers. */
  #times: number[] = [];
  #canceled = 0;
  /** Settles when the real work of the current event has ended. */
  #paused: Promise<unknown> | null = null;
  readonly #wall: Pick<Clock, 'nowMs'>;

  /** @param wall The real clock. Used only to decide when to yield, so it does not affect the simulation. */
  constructor(startMs = 0, wall: Pick<Clock, 'nowMs'> = { nowMs: () => 0 }) {
    this.#wall = wall;
    this.#nowMs = startMs;
  }

  nowMs(): number {
    return this.#nowMs;
  }

  after(delayMs: number, action: () => void): () => void {
    const event: Event = { atMs: this.#nowMs + Math.max(0, delayMs), order: this.#scheduled++, action };
    this.#siftUp(event);
    return () => {
      if (event.action === null) return;
      event.action = null;
      this.#canceled++;
      if (this.#canceled > MIN_CANCELED && 2 * this.#canceled > this.#events.length) this.#purgeCanceled();
    };
  }

  /** Runs real work as one event, after a delay. No time passes, and no other event runs, until it has settled. */
  pauseFor<T>(work: () => Promise<T>, delayMs = 0): Promise<T> {
    return new Promise((resolve, reject) => {
      this.after(delayMs, () => {
        this.#paused = work().then(resolve, reject);
      });
    });
  }

  /**
   * Runs events until the promise `until` settles, and returns its result. Throws TIMED_OUT if no events are left (a
   * deadlock) or if more than `limitMs` of virtual time would pass.
   */
  run<T>(until: Promise<T>, limitMs = Number.POSITIVE_INFINITY): Promise<T> {
    const endMs = this.#nowMs + limitMs;
    let settled = false;
    return new Promise<T>((resolve, reject) => {
      const settle = () => {
        settled = true;
        if (this.#paused !== null) resolve(until);
      };
      until.then(settle, settle);

      let events = 0;
      let turnEndMs = 0;
      const beginTurn = () => {
        events = 0;
        turnEndMs = this.#wall.nowMs() + MAX_TURN_MS;
        step();
      };
      // A tick queued from a microtask runs only after the whole microtask queue has drained.
      const scheduleStep = () => process.nextTick(step);
      const resume = () => {
        this.#paused = null;
        scheduleStep();
      };
      const step = () => {
        if (settled) return resolve(until);
        try {
          this.#runNext(endMs, limitMs);
        } catch (error) {
          return reject(error);
        }
        if (this.#paused !== null) return void this.#paused.then(resume);
        // setImmediate also drains the microtasks, and lets sockets, timers and signals run first.
        if (++events === EVENTS_PER_TURN || this.#wall.nowMs() >= turnEndMs) setImmediate(beginTurn);
        else void DONE.then(scheduleStep);
      };
      setImmediate(beginTurn);
    });
  }

  #runNext(endMs: number, limitMs: number): void {
    const next = this.#next();
    if (next === undefined) {
      throw timedOut('the next simulated event', limitMs, 'no event is scheduled, so look for a deadlock');
    }
    if (next.atMs > endMs) throw timedOut('the end of the simulation', limitMs, 'raise the limit on virtual time');
    this.#removeTop();
    this.#nowMs = next.atMs;
    const { action } = next;
    // Canceling the event has no effect from here on.
    next.action = null;
    action!();
  }

  /** Returns the earliest event that is not canceled, without removing it from the heap. */
  #next(): Event | undefined {
    while (this.#events[0]?.action === null) {
      this.#removeTop();
      this.#canceled--;
    }
    return this.#events[0];
  }

  #removeTop(): void {
    const last = this.#events.pop()!;
    this.#times.pop();
    if (this.#events.length > 0) this.#siftDown(last);
  }

  /** Removes canceled events. A sorted array is a valid heap. */
  #purgeCanceled(): void {
    this.#events = this.#events.filter(({ action }) => action !== null).sort((a, b) => (isBefore(a, b) ? -1 : 1));
    this.#times = this.#events.map(({ atMs }) => atMs);
    this.#canceled = 0;
  }

  /** Appends an event to the heap and sifts it up. */
  #siftUp(event: Event): void {
    const events = this.#events;
    const times = this.#times;
    const { atMs } = event;
    let place = events.length;
    while (place > 0) {
      const parent = (place - 1) >>> 1;
      // The new event was scheduled last, so it loses ties.
      if (atMs >= times[parent]!) break;
      events[place] = events[parent]!;
      times[place] = times[parent]!;
      place = parent;
    }
    events[place] = event;
    times[place] = atMs;
  }

  /** Replaces the root of the heap with an event and sifts it down. */
  #siftDown(event: Event): void {
    const events = this.#events;
    const times = this.#times;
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
    const atMs = this.#times[place]!;
    const otherMs = this.#times[other]!;
    return atMs < otherMs || (atMs === otherMs && isBefore(this.#events[place]!, this.#events[other]!));
  }
}

function isBefore(a: Event, b: Event): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order);
}
