import { lookup } from 'node:dns';
import type { LookupFunction } from 'node:net';
import type { Transport, Upgrader } from '@libp2p/interface';

/** Limits the connect phase of each dial to `timeoutMs`. The caller's timeout covers the handshake. */
export function limitConnects(transport: Transport, timeoutMs: number): Transport {
  const dial = transport.dial.bind(transport);
  transport.dial = async (address, options) => {
    const ending = new AbortController();
    const end = () => ending.abort(options.signal.reason);
    options.signal.addEventListener('abort', end);
    const countdown = new Countdown(timeoutMs, end);
    const { signal } = ending;
    const upgrader = whenConnected(options.upgrader, () => countdown.stop());
    // The transport passes unknown options such as `lookup` through to `node:net`.
    const limited = { ...options, signal, upgrader, lookup: lookupWithPause(countdown) };
    countdown.start();
    try {
      options.signal.throwIfAborted();
      return await dial(address, limited);
    } catch (error) {
      throw countdown.isOver ? new Error(`no answer within ${timeoutMs / 1000} s`) : error;
    } finally {
      countdown.stop();
      // The established connection keeps listening to the dial's signal, so that signal must not abort from now on.
      options.signal.removeEventListener('abort', end);
    }
  };
  return transport;
}

class Countdown {
  readonly #ms: number;
  readonly #onOver: () => void;
  #timer: NodeJS.Timeout | undefined;
  #check: NodeJS.Immediate | undefined;
  isOver = false;

  constructor(ms: number, onOver: () => void) {
    this.#ms = ms;
    this.#onOver = onOver;
  }

  start(): void {
    this.#timer = setTimeout(() => {
      // If the event loop was blocked, the connection may already be up. Let pending I/O events run first.
      this.#check = setImmediate(() => {
        this.isOver = true;
        this.#onOver();
      });
    }, this.#ms);
  }

  stop(): void {
    clearTimeout(this.#timer);
    clearImmediate(this.#check);
  }
}

/** Returns a DNS lookup function that suspends the countdown, so that slow name servers do not cause a timeout. */
function lookupWithPause(countdown: Countdown): LookupFunction {
  return (name, options, found) => {
    countdown.stop();
    lookup(name, options, (...result) => {
      countdown.start();
      found(...result);
    });
  };
}

function whenConnected(upgrader: Upgrader, onConnected: () => void): Upgrader {
  return Object.assign(Object.create(upgrader) as Upgrader, {
    upgradeOutbound(...[connection, options]: Parameters<Upgrader['upgradeOutbound']>) {
      onConnected();
      return upgrader.upgradeOutbound(connection, options);
    },
  });
}
