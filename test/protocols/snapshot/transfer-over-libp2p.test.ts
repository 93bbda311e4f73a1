import { afterEach, describe, expect, test } from 'vitest';
import type { Channel, Network } from '../../../protocols/network.ts';
import { PIECE_BYTES } from '../../../protocols/snapshot/constants.ts';
import { createLibp2pNetwork } from '../../../protocols/transports/libp2p/network.ts';
import { systemClock } from '../../../src/system/system-clock.ts';
import { cutAfter, largeSnapshot, largeSnapshotHash } from '../../support/replica-meeting.ts';
import { fetchFrom, serveReplica, watched } from '../../support/snapshot-transfers.ts';
import { sharedKey } from '../../support/test-key.ts';

describe('over libp2p', () => {
  const started: Network[] = [];
  afterEach(() => Promise.all(started.splice(0).map((network) => network.stop())));

  async function start(prepare: (network: Network) => void = () => {}): Promise<Network> {
    const network = await createLibp2pNetwork({ listen: ['/ip4/127.0.0.1/tcp/0'], sharedKey });
    prepare(network);
    await network.start();
    started.push(network);
    return network;
  }

  test('a snapshot arrives complete, and resumes after its stream is cut', async () => {
    const network = await start((prepared) => void serveReplica(prepared, systemClock, largeSnapshot));
    const receiver = await start();
    await receiver.dial(network.addresses[0]!);
    const channels: Channel[] = [];
    let before = 0;
    const seen = watched(receiver, (channel) => {
      channels.push(channel);
      before = receiver.traffic().bytesReceived;
    });
    const half = largeSnapshot.length / 2;
    const components = { network: seen, clock: systemClock };
    const replica = await fetchFrom(network.self, components, { onProgress: cutAfter(half, channels) });
    expect(Buffer.compare(replica!.bytes as Uint8Array, largeSnapshot)).toBe(0);
    expect(replica!.snapshotHash).toBe(largeSnapshotHash);
    expect(channels).toHaveLength(2);
    const second = receiver.traffic().bytesReceived - before;
    expect(second).toBeLessThan(1.02 * half + PIECE_BYTES);
    expect(second).toBeGreaterThan(half - 2 * PIECE_BYTES);
  });

  test('declining a snapshot leaves the connection intact', async () => {
    const network = await start((prepared) => void serveReplica(prepared, systemClock, largeSnapshot));
    const receiver = await start();
    await receiver.dial(network.addresses[0]!);
    const components = { network: receiver, clock: systemClock };
    expect(await fetchFrom(network.self, components, { wants: () => false })).toBe(null);
    expect((await fetchFrom(network.self, components))!.snapshotHash).toBe(largeSnapshotHash);
  });
});
