import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { assignArcs } from '../../../peer/feeds/gossip-feeds.ts';
import { sortClockwise } from '../../../peer/membership/finger-table.ts';
import { UPDATES_PROTOCOL } from '../../../protocols/updates/constants.ts';
import { ringDistance, ringPosition, scopeTest } from '../../../protocols/updates/scope.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { GossipSwarm } from '../../support/gossip-swarm.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';

async function swarmOf(world: SimulatedWorld, peers: number, feeds: number): Promise<GossipSwarm> {
  const swarm = new GossipSwarm(world, feeds);
  for (let index = 0; index < peers; index++) await swarm.join(`peer-${index}`);
  await world.until(() => swarm.peers.every((peer) => peer.feeds.isCaughtUp()));
  return swarm;
}

test('every peer on the ring is in exactly one scope or under repair', async () => {
  const names = fc.uniqueArray(fc.stringMatching(/^[a-z0-9]{1,4}$/), { minLength: 2, maxLength: 40 });
  await fc.assert(
    fc.property(names, fc.nat(), fc.nat(), ([self, ...others], sources, repair) => {
      const chosen = sortClockwise(ringPosition(self!), others.slice(0, 1 + (sources % 8)));
      const left = others.filter((_, index) => repair & (1 << index));
      const scopes = [...assignArcs(chosen, left)];
      for (const name of others) {
        const holders = scopes.filter(([, scope]) => scopeTest(scope, self!)(name));
        expect(holders).toHaveLength(left.includes(name) ? 0 : 1);
        // The source lies between this peer and the origin on the ring.
        const steps = (to: string) => ringDistance(ringPosition(self!), ringPosition(to));
        for (const [source] of holders) {
          expect(steps(source) <= steps(name) || steps(name) < steps(chosen[0]!)).toBe(true);
        }
      }
    }),
  );
});

describe('gossip feeds', () => {
  test.each([
    [16, 3],
    [64, 6],
  ])('of %i peers deliver all updates to all peers, with %i feeds each', (peers, feeds) => {
    const world = new SimulatedWorld({ latencyMs: 10, jitterMs: 10 });
    return world.run(async () => {
      const swarm = await swarmOf(world, peers, feeds);
      await world.pass(15_000);
      // The best neighbors change as the swarm grows. Dialing them immediately would double the connections.
      expect(swarm.connections).toBeLessThan(1.8 * peers * feeds);
      for (const { node } of swarm.peers) node.publish(3);
      const startMs = world.clock.nowMs();
      await world.until(() => swarm.peers.every(({ node }) => node.inbox.arrived.total() === 3 * peers));
      expect(world.clock.nowMs() - startMs).toBeLessThan(1_000);
      await swarm.stop();
      for (const { node } of swarm.peers) expect(node.invalid).toEqual([]);
      expect([swarm.overlaps, swarm.tooFarBehind]).toEqual([0, []]);
      expect(swarm.handOvers).toBeGreaterThan(50);
      expect(swarm.load().feeds).toBeLessThanOrEqual(feeds + 1);
    });
  });

  test.each([1, 2, 3])('survive crashes (seed %i)', { tags: 'slow' }, (seed) => {
    const world = new SimulatedWorld({ latencyMs: 10, jitterMs: 30 });
    const random = seededRandom(seed);
    return world.run(async () => {
      const swarm = await swarmOf(world, 24, 4);
      for (let round = 0; round < 120; round++) {
        for (const { node } of swarm.peers) {
          if (random.uniform() < 0.5) node.publish(1);
        }
        if (round % 10 === 5) swarm.crash(swarm.peers[1 + random.below(swarm.peers.length - 1)]!);
        await world.pass(200 * random.uniform());
      }
      const startMs = world.clock.nowMs();
      await world.until(() => swarm.isOne());
      expect(world.clock.nowMs() - startMs).toBeLessThan(30_000);
      await swarm.stop();
      for (const { node } of swarm.peers) expect(node.invalid).toEqual([]);
      // A peer may briefly be too far behind, if it has only part of what others hold as a merged update.
      expect(swarm.overlaps).toBe(0);
      expect(swarm.handOvers).toBeGreaterThan(50);
    });
  });

  test('deliver the last updates of a dead peer, even if some neighbors ignore subscriptions', () => {
    const world = new SimulatedWorld({ latencyMs: 10 });
    return world.run(async () => {
      const swarm = await swarmOf(world, 12, 3);
      const honest = swarm.peers.slice(3);
      for (const { node } of swarm.peers.slice(0, 3)) {
        node.network.handle(UPDATES_PROTOCOL, { maxMessageBytes: 2 ** 20 }, () => {});
      }
      const origin = 'gone/0000000000000001';
      honest[3]!.node.hold(origin, 5);
      const lacking = () => honest.filter(({ node }) => node.inbox.arrived.get(origin) < 5).length;
      for (let second = 0; second < 300 && lacking() > 0; second++) {
        for (const { node } of honest) node.publish(1);
        await world.pass(1_000);
      }
      expect(lacking()).toBe(0);
      await swarm.stop();
    });
  });

  test('recover the updates of an earlier process, and of a peer that no one has connected to', () => {
    const world = new SimulatedWorld({ latencyMs: 10 });
    return world.run(async () => {
      const swarm = await swarmOf(world, 7, 2);
      const [one, ...others] = swarm.peers;
      others[2]!.node.hold(`${one!.node.network.self}/00000000000000ff`, 3);
      others[4]!.node.hold('nobody/0000000000000001', 5);
      await world.until(() => swarm.isOne());
      expect(one!.node.inbox.arrived.total()).toBe(8);
      await swarm.stop();
      expect(swarm.overlaps).toBe(0);
    });
  });
});
