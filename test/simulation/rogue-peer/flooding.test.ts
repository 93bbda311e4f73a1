/** @module-tag slow */
import { describe, expect, test } from 'vitest';
import { HELLO_PROTOCOL } from '../../../protocols/hello/constants.ts';
import type { Channel } from '../../../protocols/network.ts';
import { denseFp32Codec } from '../../../src/codecs/dense.ts';
import { sleep } from '../../../src/system/clock.ts';
import { type Rogue, sendSourceMessages } from '../../support/rogue.ts';
import { named, rogueFrame, update } from './messages.ts';
import { expectStoppedByProtocol, expectUnharmed, layout, PEERS, peersWarning, ROUNDS } from './swarm.ts';

describe('a peer that floods', () => {
  test('with thousands of status messages per second is read at a bounded rate', async () => {
    const act = async (rogue: Rogue) => {
      for (let samples = 0; ; samples += 20) {
        for (let n = 0; n < 20; n++) rogue.say({ samples: samples + n });
        await sleep(rogue.clock, 10);
      }
    };
    await expectUnharmed({ act });
  });

  test('with malformed status messages is banned', async () => {
    const act = async (rogue: Rogue) => {
      for (;;) {
        rogue.shout(Uint8Array.of(1, 2, 3));
        rogue.say({ origin: 'peer-0/0000000000000001', state: 'left' });
        await sleep(rogue.clock, 5);
      }
    };
    const result = await expectUnharmed({ act });
    expect(peersWarning(result, 'PEER_SHUNNED')).toBe(PEERS);
    expect(result.events.some((event) => event.type === 'member' && event.state === 'left')).toBe(true);
  });

  test('with subscriptions that it never reads gets only a limited number', async () => {
    const act = async (rogue: Rogue) => {
      for (let n = 0; n < 1000; n++) for (const peer of rogue.peers) void rogue.subscribe(peer).catch(() => {});
    };
    const result = await expectStoppedByProtocol({ act });
    expect(peersWarning(result, 'PEER_SHUNNED')).toBe(PEERS);
  });

  test('with hellos gets only a few answers', async () => {
    let answers = 0;
    const ask = async (channel: Channel) => {
      for await (const _ of channel.messages()) answers++;
    };
    const act = async (rogue: Rogue) => {
      for (let n = 0; n < 500; n++) {
        for (const peer of rogue.peers)
          void rogue
            .open(peer, HELLO_PROTOCOL)
            .then(ask, () => {})
            .catch(() => {});
      }
    };
    await expectStoppedByProtocol({ act });
    expect(answers).toBeLessThan(20 * PEERS);
    expect(answers).toBeGreaterThan(0);
  });

  test('with oversized messages is disconnected', async () => {
    const act = async (rogue: Rogue) => {
      for (;;) {
        for (const peer of rogue.peers) {
          const channel = await rogue.open(peer);
          await channel.send(new Uint8Array(2 ** 22));
        }
        await sleep(rogue.clock, 10);
      }
    };
    const result = await expectStoppedByProtocol({ act });
    expect(peersWarning(result, 'PEER_SHUNNED')).toBe(PEERS);
  });

  test('with updates beyond its window is disconnected, and all peers keep its earlier updates', async () => {
    const payload = new Uint8Array(4 * layout.size);
    const dense = { code: denseFp32Codec.id, magnitudes: [], payload };
    // A peer that applies updates as they arrive accepts all of them. false-claims.test.ts covers inflated sample counts.
    const flood = Array.from({ length: 200 }, (_, n) => update(rogueFrame(n + 1, { ...dense, samples: n + 1 })));
    const serve = async (channel: Channel) => {
      await sendSourceMessages(channel, named);
      // Send concurrently, because the channel stops accepting messages long before the last one.
      await Promise.all(flood.map((message) => sendSourceMessages(channel, message)));
    };
    const result = await expectUnharmed({ serve }, { leastRounds: ROUNDS / 2 });
    expect(peersWarning(result, 'MESSAGE_INVALID')).toBe(PEERS);
  });

  test('with connections that it keeps opening and closing is banned', async () => {
    const act = async ({ network, clock }: Rogue) => {
      for (;;) {
        for (let peer = 0; peer < PEERS; peer++) {
          network.disconnect(`peer-${peer}`);
          await sleep(clock, 15);
          await network.dial(`/simulated/peer-${peer}`);
        }
      }
    };
    const result = await expectUnharmed({ act });
    const changes = result.events.filter((event) => event.type === 'member' && event.peer === 'peer-0');
    expect(changes.length).toBeLessThan(60);
  });
});
