import type { Connection } from '@libp2p/interface';
import type { Path } from '../../network.ts';
import { isCircuit, isWebSocket } from './addresses.ts';

/** The transports, in order of preference. */
const TRANSPORTS = ['tcp', 'webrtc', 'websocket', 'circuit'] as const;
type TransportName = (typeof TRANSPORTS)[number];

export function transportOf({ remoteAddr }: Connection): TransportName {
  if (isCircuit(remoteAddr)) return 'circuit';
  if (isWebSocket(remoteAddr)) return 'websocket';
  return remoteAddr.getComponents()[0]?.name === 'webrtc' ? 'webrtc' : 'tcp';
}

export function pathOf(connection: Connection): Path {
  return transportOf(connection) === 'circuit' ? 'relayed' : 'direct';
}

/**
 * Returns the open connections, best first. Within a transport the newest comes first, because an old connection can
 * still look open after the remote host has lost power.
 */
export function byPreference(connections: readonly Connection[]): Connection[] {
  const rankOf = (connection: Connection) => TRANSPORTS.indexOf(transportOf(connection));
  const open = connections.filter(({ status }) => status === 'open');
  return open.reverse().sort((one, other) => rankOf(one) - rankOf(other));
}
