import { networkInterfaces } from 'node:os';
import { hostAddress } from '../../protocols/transports/libp2p/host-port.ts';

/** Returns this machine's IP addresses, without those of loopback and IPv6's link-local ones. */
export function externalAddresses(): string[] {
  return Object.values(networkInterfaces()).flatMap((each = []) =>
    each.flatMap(({ address, internal, scopeid }) => (internal || scopeid ? [] : address)),
  );
}

/** Returns the multiaddrs on which a peer listens by default: IPv4's, and IPv6's if this machine has such an address. */
export function onAllInterfaces(port: number): string[] {
  // A routed host may have its only address on the loopback interface.
  const hasIPv6 = Object.values(networkInterfaces()).some((each = []) =>
    each.some(({ family, address, scopeid }) => family === 'IPv6' && address !== '::1' && !scopeid),
  );
  return ['0.0.0.0', ...(hasIPv6 ? ['::'] : [])].map((ip) => hostAddress(ip, port));
}
