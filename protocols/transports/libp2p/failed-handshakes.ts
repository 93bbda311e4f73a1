import type { Transport, Upgrader } from '@libp2p/interface';
import { type Rate, RateLimit } from '../../../src/support/rate-limit.ts';
import { systemClock } from '../../../src/support/system-clock.ts';

/** Connections of one host that come to nothing: a restart, a lost line or a wrong key make a few. */
const VAIN_RATE: Rate = { perSecond: 1, burst: 64 };
/** Handshakes of one host under way at once: as many peers may start on one machine. */
const MAX_PENDING = 128;
/** What a host beyond either has for so long: its peers get in, and who floods costs next to nothing. */
const SUSPECT_RATE: Rate = { perSecond: 8, burst: 8 };
const SUSPECT_MS = 10_000;
const MAX_SUSPECTS = 4096;

/** Spares a node most handshakes with hosts that open connections again and again and never come through one. */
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
      if (!hosts.admit(host)) throw new Error('too many connections of this host have come to nothing');
      let isVain = true;
      try {
        await upgrader.upgradeInbound(connection, options);
        isVain = false;
      } finally {
        hosts.ended(host, isVain);
      }
    },
  });
}

class Hosts {
  readonly #vain = new RateLimit(VAIN_RATE);
  readonly #ofSuspects = new RateLimit(SUSPECT_RATE);
  readonly #suspectUntilMs = new Map<string, number>();
  readonly #pending = new Map<string, number>();

  /** Whether a new connection is worth a handshake; then `ended` is to be called. */
  admit(host: string): boolean {
    const nowMs = systemClock.nowMs();
    const pending = this.#pending.get(host) ?? 0;
    const isSuspect = pending >= MAX_PENDING || (this.#suspectUntilMs.get(host) ?? 0) > nowMs;
    if (isSuspect && !this.#ofSuspects.allows(host, nowMs)) return false;
    this.#pending.set(host, pending + 1);
    return true;
  }

  ended(host: string, isVain: boolean): void {
    const pending = this.#pending.get(host)! - 1;
    if (pending > 0) this.#pending.set(host, pending);
    else this.#pending.delete(host);
    const nowMs = systemClock.nowMs();
    if (!isVain || this.#vain.allows(host, nowMs)) return;
    this.#suspectUntilMs.delete(host);
    this.#suspectUntilMs.set(host, nowMs + SUSPECT_MS);
    if (this.#suspectUntilMs.size > MAX_SUSPECTS)
      this.#suspectUntilMs.delete(this.#suspectUntilMs.keys().next().value!);
  }
}
