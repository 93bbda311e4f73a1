import { lookup } from 'node:dns';
import type { LookupFunction } from 'node:net';
import type { Transport, Upgrader } from '@libp2p/interface';
import { CONNECT_TIMEOUT_MS } from './constants.ts';

/** Gives a TCP connection `CONNECT_TIMEOUT_MS` to come about; what follows on it has the time that the caller gives. */
export function limitConnects(transport: Transport): Transport {
  const dial = transport.dial.bind(transport);
  transport.dial = async (address, options) => {
    const ending = new AbortController();
    const end = () => ending.abort(options.signal.reason);
    options.signal.addEventListener('abort', end);
    const wait = new Countdown(CONNECT_TIMEOUT_MS, end);
    const { signal } = ending;
    const upgrader = whenConnected(options.upgrader, () => wait.stop());
    // The transport hands what it does not know on to `node:net`.
    const limited = { ...options, signal, upgrader, lookup: outside(wait) };
    wait.start();
    try {
      options.signal.throwIfAborted();
      return await dial(address, limited);
    } catch (error) {
      throw wait.isOver ? new Error(`no answer within ${CONNECT_TIMEOUT_MS / 1000} s`) : error;
    } finally {
      wait.stop();
      // The connection goes on listening to the signal of its dial, which must never abort from here on.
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
      // Where this thread was held up the connection may stand already, which is told between the two.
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

/** Looks names up while the countdown stands still: that takes as long as the name servers do. */
function outside(wait: Countdown): LookupFunction {
  return (name, options, found) => {
    wait.stop();
    lookup(name, options, (...result) => {
      wait.start();
      found(...result);
    });
  };
}

function whenConnected(upgrader: Upgrader, tell: () => void): Upgrader {
  return Object.assign(Object.create(upgrader) as Upgrader, {
    upgradeOutbound(...[connection, options]: Parameters<Upgrader['upgradeOutbound']>) {
      tell();
      return upgrader.upgradeOutbound(connection, options);
    },
  });
}
