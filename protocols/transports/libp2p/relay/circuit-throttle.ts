import type { Stream } from '@libp2p/interface';
import type { Clock } from '../../../../src/system/clock.ts';
import { MAX_QUEUED_BYTES } from './constants.ts';

/** After a pause in the traffic, this many milliseconds' worth of bytes may pass at once. */
const BURST_MS = 100;

/**
 * Limits the total rate and the memory of a relay's circuits. libp2p forwards without backpressure, so this pauses a
 * sender while the rate is exceeded or its receiver is behind.
 */
export class CircuitThrottle {
  readonly #clock: Clock;
  readonly #bytesPerMs: number;
  /** The time at which the bytes read so far are within the rate. */
  #dueMs = 0;

  constructor(clock: Clock, bytesPerSecond: number) {
    this.#clock = clock;
    this.#bytesPerMs = bytesPerSecond / 1000;
  }

  /** Throttles one direction of a circuit. */
  limit(source: Stream, sink: Stream): void {
    let queuedBytes = 0;
    let cancelDelay: (() => void) | null = null;
    const update = () => setPaused(source, cancelDelay !== null || queuedBytes > MAX_QUEUED_BYTES);
    source.addEventListener('message', ({ data }) => {
      queuedBytes += data.byteLength;
      const delayMs = this.#charge(data.byteLength);
      if (delayMs > 0) {
        cancelDelay?.();
        cancelDelay = this.#clock.after(delayMs, () => {
          cancelDelay = null;
          update();
        });
      }
      update();
    });
    source.addEventListener('close', ({ error }) => {
      // After a clean close, the rest of the data is still delivered.
      if (error !== undefined) cancelDelay?.();
    });
    const send = sink.send.bind(sink);
    sink.send = (data) => {
      queuedBytes -= data.byteLength;
      queueMicrotask(update);
      return send(data);
    };
  }

  /** Counts bytes against the rate, and returns how long their sender has to pause. */
  #charge(bytes: number): number {
    const nowMs = this.#clock.nowMs();
    this.#dueMs = Math.max(this.#dueMs, nowMs - BURST_MS) + bytes / this.#bytesPerMs;
    return this.#dueMs - nowMs;
  }
}

function setPaused(stream: Stream, isPaused: boolean): void {
  try {
    if (isPaused && stream.readStatus === 'readable') stream.pause();
    else if (!isPaused && stream.readStatus === 'paused') stream.resume();
  } catch {
    // The window update fails if the connection has been lost, and that also closes the circuit.
  }
}
