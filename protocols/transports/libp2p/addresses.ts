import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import type { PeerName } from '../../../src/sum/origin.ts';
import { MurmurError } from '../../../src/support/errors.ts';

const HOSTS = ['ip4', 'ip6', 'dns', 'dns4', 'dns6'];

/** Parses an address like `/ip4/1.2.3.4/tcp/5000`, with an optional `/p2p/<peer>`. Throws CONFIG_INVALID. */
export function parseAddress(address: string, field: string): Multiaddr {
  let problem = 'only TCP addresses are supported';
  try {
    const parsed = multiaddr(address);
    const [host, transport, peer, ...rest] = parsed.getComponents().map(({ name }) => name);
    const tcp = HOSTS.includes(host ?? '') && transport === 'tcp';
    if (tcp && (peer ?? 'p2p') === 'p2p' && rest.length === 0) return parsed;
  } catch (error) {
    problem = (error as Error).message;
  }
  const hint = 'use /ip4/<address>/tcp/<port>';
  throw new MurmurError({ code: 'CONFIG_INVALID', field, problem: `${address}: ${problem}`, hint });
}

/** Returns the peer ID in an address, if it has one. */
export function nameIn(address: Multiaddr): PeerName | undefined {
  return address.getComponents().find(({ name }) => name === 'p2p')?.value;
}

export function withoutName(address: Multiaddr): Multiaddr {
  const name = nameIn(address);
  return name === undefined ? address : address.decapsulate(`/p2p/${name}`);
}
