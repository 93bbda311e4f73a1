import type { Transport, Upgrader } from '@libp2p/interface';
import { type Rate, RateLimit } from '../../../src/support/rate-limit.ts';
import { setNewest } from '../../../src/support/set-newest.ts';
import { systemClock } from '../../../src/system/system-clock.ts';

/** Tolerated rate of failed handshakes per host. A restart, a broken link or a wrong key causes a few. */
const FAILURE_RATE: Rate = { perSecond: 1, burst: 64 };
/** Tolerated number of concurrent handshakes per host. This many peers may start on one machine. */
const MAX_PENDING = 128;
/**
 * A host that exceeds either limit is throttled to this rate for `SUSPECT_MS`. Its legitimate peers can still connect,
 * while a flood costs almost nothing.
 */
const SUSPECT_RATE: Rate = { perSecond: 8, burst: 8 };
const SUSPECT_MS = 10_000;
const MAX_SUSPECTS = 4096;

/** Throttles inbound connections from hosts that repeatedly fail the handshake. */
export function limitFailedHandshakes(transport: Transport): Transport {
  const createListener = transport.createListener.bind(transport);
  const hosts = new Hosts();
  transport.createListener = (options) => createListener({ ...options, upgrader: guarded(options.upgrader, hosts) });
  return transport;
}

function guarded(upgrader: Upgrader, hosts: Hosts): Upgrader {
  return Object.assign(Object.create(upgrader) as Upgrader, {
    async upgradeInbound(...[connection, options]: Parameters<Upgrader['upgradeInbound']>) {
      const host = connection.remoteAddr.toString().split('/')[2] ?? '';
      if (!hosts.admit(host)) throw new Error('too many failed handshakes from this host');
      let failed = true;
      try {
        await upgrader.upgradeInbound(connection, options);
        failed = false;
      } finally {
        hosts.ended(host, failed);
      }
    },
  });
}

class Hosts {
  readonly #failures = new RateLimit(FAILURE_RATE);
  readonly #throttle = new RateLimit(SUSPECT_RATE);
  readonly #suspectUntilMs = new Map<string, number>();
  readonly #pending = new Map<string, number>();

  /** Returns whether to start a handshake with `host`. If true, the caller must call `ended` afterward. */
  admit(host: string): boolean {
    const nowMs = systemClock.nowMs();
    const pending = this.#pending.get(host) ?? 0;
    const isSuspect = pending >= MAX_PENDING || (this.#suspectUntilMs.get(host) ?? 0) > nowMs;
    if (isSuspect && !this.#throttle.allows(host, nowMs)) return false;
    this.#pending.set(host, pending + 1);
    return true;
  }

  ended(host: string, failed: boolean): void {
    const pending = this.#pending.get(host)! - 1;
    if (pending > 0) this.#pending.set(host, pending);
    else this.#pending.delete(host);
    const nowMs = systemClock.nowMs();
    if (!failed || this.#failures.allows(host, nowMs)) return;
    setNewest(this.#suspectUntilMs, host, nowMs + SUSPECT_MS, MAX_SUSPECTS);
  }
}
