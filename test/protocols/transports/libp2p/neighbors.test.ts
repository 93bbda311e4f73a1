import { noise } from '@chainsafe/libp2p-noise';
import { identify } from '@libp2p/identify';
import type { Stream } from '@libp2p/interface';
import { tcp } from '@libp2p/tcp';
import { yamux } from '@libp2p/yamux';
import { multiaddr } from '@multiformats/multiaddr';
import { createLibp2p } from 'libp2p';
import { afterEach, describe, expect, it } from 'vitest';
import type { Network } from '../../../../protocols/network.ts';
import { createLibp2pNetwork } from '../../../../protocols/transports/libp2p/network.ts';
import { sleep } from '../../../../src/system/clock.ts';
import { systemClock } from '../../../../src/system/system-clock.ts';
import { SeverableWire } from '../../../end-to-end/severable-wire.ts';
import { connectionProtector, sharedKey } from '../../../support/test-key.ts';

const TOPIC = 't';
const PROTOCOL = '/test/1';
const OPTIONS = { maxMessageBytes: 1000 };

describe('neighbors over libp2p', () => {
  const ending: (() => unknown)[] = [];

  afterEach(async () => void (await Promise.all(ending.splice(0).map((end) => end()))));

  /** Creates a network and records the gossip that it receives. */
  async function start(): Promise<{ network: Network; heard: Set<number> }> {
    const network = await createLibp2pNetwork({ listen: ['/ip4/127.0.0.1/tcp/0'], sharedKey });
    const heard = new Set<number>();
    network.subscribe(TOPIC, (_from, [word]) => heard.add(word!));
    network.handle(PROTOCOL, OPTIONS, (channel) => void channel.close());
    await network.start();
    ending.push(() => network.stop());
    return { network, heard };
  }

  /** Returns a proxied address of a peer, without a peer ID. */
  async function wireTo({ addresses }: Network): Promise<{ wire: SeverableWire; address: string }> {
    const wire = await SeverableWire.to(Number(addresses[0]!.split('/')[4]));
    ending.push(() => wire.close());
    return { wire, address: `/ip4/127.0.0.1/tcp/${wire.port}` };
  }

  /**
   * Creates a peer that freezes right after connecting: it answers only the first stream, on which it announces gossip
   * support. Resolves with the second stream, which is never answered.
   */
  async function connectMute(address: string): Promise<Stream> {
    const node = await createLibp2p({
      transports: [tcp()],
      connectionProtector,
      connectionEncrypters: [noise()],
      streamMuxers: [yamux()],
      services: { identify: identify() },
    });
    ending.push(() => node.stop());
    await node.handle('/meshsub/1.1.0', () => {});
    return new Promise((resolve, reject) => {
      node.addEventListener('connection:open', ({ detail }) => {
        const { muxer, onIncomingStream } = detail as unknown as {
          muxer: EventTarget;
          onIncomingStream: (event: Event) => void;
        };
        let streams = 0;
        muxer.removeEventListener('stream', onIncomingStream);
        muxer.addEventListener('stream', (event) => {
          if (streams++ === 0) onIncomingStream(event);
          else resolve((event as CustomEvent<Stream>).detail);
        });
      });
      node.dial(multiaddr(address)).catch(reject);
    });
  }

  async function until(condition: () => boolean, again = () => {}): Promise<void> {
    for (; !condition(); again()) await sleep(systemClock, 50);
  }

  it('receive gossip from a new peer even if an earlier neighbor has frozen', async () => {
    const first = await start();
    const unanswered = await connectMute(first.network.addresses[0]!);
    const later = await start();
    await later.network.dial(first.network.addresses);
    await until(
      () => later.heard.size > 0 && first.heard.size > 0,
      () => {
        first.network.publish(TOPIC, Uint8Array.of(1));
        later.network.publish(TOPIC, Uint8Array.of(2));
      },
    );
    // The frozen peer has not timed out yet.
    expect(unanswered.status).toBe('open');
  });

  it.each([
    ['first', 0],
    ['second', 1],
  ])('keep gossiping if they have two connections and lose the %s', async (_which, lost) => {
    const one = await start();
    const other = await start();
    const events: boolean[] = [];
    one.network.onConnection((_peer, connected) => events.push(connected));
    const there = await wireTo(other.network);
    const back = await wireTo(one.network);
    let word = 0;
    const hearEachOther = async () => {
      // Earlier messages may still be in flight.
      word++;
      await until(
        () => one.heard.has(word) && other.heard.has(word),
        () => {
          for (const { network } of [one, other]) network.publish(TOPIC, Uint8Array.of(word));
        },
      );
    };
    expect(await one.network.dial(there.address)).toBe(other.network.self);
    await hearEachOther();
    expect(await other.network.dial(back.address)).toBe(one.network.self);
    await hearEachOther();
    [there, back][lost]!.wire.cut();
    await hearEachOther();
    for (const [from, to] of [
      [one, other],
      [other, one],
    ] as const) {
      await (await from.network.open(to.network.self, PROTOCOL, OPTIONS)).close();
    }
    expect(events).toEqual([true]);

    // After the last connection is lost, a new dial restores gossip.
    [back, there][lost]!.wire.cut();
    await until(() => one.network.connected.size === 0 && other.network.connected.size === 0);
    await one.network.dial(other.network.addresses);
    await hearEachOther();
  });

  it('detect a self-dial through an indirect address', async () => {
    const { network } = await start();
    const { address } = await wireTo(network);
    expect(await network.dial(address)).toBe(network.self);
    expect(network.connected.size).toBe(0);
  });
});
