import { once } from 'node:events';
import { isIPv6 } from 'node:net';
import type {
  Connection,
  MultiaddrConnection,
  Startable,
  Stream,
  Transport,
  Upgrader,
  UpgraderWithoutEncryptionOptions,
} from '@libp2p/interface';
import { type WebRTCTransportComponents, webRTC } from '@libp2p/webrtc';
import { multiaddr } from '@multiformats/multiaddr';
import { withoutName } from '../addresses.ts';
import type { SocketCounter } from '../counted-tcp.ts';
import { Tunnel } from './tunnel.ts';

export type WebRtcComponents = WebRTCTransportComponents;

/** Opens a direct connection to the peer of a relayed one, which carries the signaling. */
export type WebRtcDialer = (relayed: Connection, signal: AbortSignal) => Promise<Connection>;

export interface WebRtcInit {
  readonly counter: SocketCounter;
  readonly stunServers: () => readonly { readonly host: string; readonly port: number }[];
}

/** The most that is queued in the data channel. All streams share it, so more would delay acknowledgments. */
const MAX_BUFFERED_BYTES = 2 ** 18;

/** Starts accepting WebRTC connections, and returns the function that dials them. */
export async function startWebRtc(components: WebRtcComponents, init: WebRtcInit): Promise<WebRtcDialer> {
  const upgrader = tunneling(components.upgrader, init.counter);
  const transport = webRTC({
    // Without this list, even an empty one, the library would ask public STUN servers.
    rtcConfiguration: () => ({
      iceServers: init
        .stunServers()
        .map(({ host, port }) => ({ urls: `stun:${isIPv6(host) ? `[${host}]` : host}:${port}` })),
    }),
    dataChannel: { maxBufferedAmount: MAX_BUFFERED_BYTES },
  })(Object.create(components, { upgrader: { value: upgrader } })) as Transport & Startable;
  await transport.start();
  return ({ remoteAddr, remotePeer }, signal) =>
    transport.dial(multiaddr(`${withoutName(remoteAddr)}/webrtc/p2p/${remotePeer}`), { upgrader, signal });
}

/**
 * Returns an upgrader that treats one data channel like a TCP socket, so that the pre-shared key, Noise and yamux run
 * over it. On its own, libp2p's WebRTC transport skips the key, and its streams have no backpressure.
 */
function tunneling(upgrader: Upgrader, counter: SocketCounter): Upgrader {
  const tunnelOf = async (carrier: MultiaddrConnection, options: UpgraderWithoutEncryptionOptions) => {
    const { muxerFactory, remotePeer, signal } = options;
    const muxer = muxerFactory!.createStreamMuxer(carrier);
    const stream: Stream =
      carrier.direction === 'outbound'
        ? await muxer.createStream({ signal })
        : (await once(muxer, 'stream', { signal }))[0].detail;
    muxer.addEventListener('stream', ({ detail }) => detail.abort(new Error('only one data channel is used')));
    const tunnel = new Tunnel(stream, carrier, multiaddr(`/webrtc/p2p/${remotePeer}`));
    tunnel.addEventListener('close', counter.track(tunnel), { once: true });
    return tunnel;
  };
  return Object.assign(Object.create(upgrader) as Upgrader, {
    async upgradeOutbound(carrier: MultiaddrConnection, options: UpgraderWithoutEncryptionOptions) {
      return upgrader.upgradeOutbound(await tunnelOf(carrier, options), { signal: options.signal });
    },
    async upgradeInbound(carrier: MultiaddrConnection, options: UpgraderWithoutEncryptionOptions) {
      return upgrader.upgradeInbound(await tunnelOf(carrier, options), { signal: options.signal });
    },
  });
}
