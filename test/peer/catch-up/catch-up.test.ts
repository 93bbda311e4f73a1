import { describe, expect, test } from 'vitest';
import type { AccumulatorHost } from '../../../peer/accumulator/accumulator-host.ts';
import { CATCH_UP_TIMEOUT_MS, CatchUp, SNAPSHOT_DELAY_MS } from '../../../peer/catch-up/catch-up.ts';
import { EventReporter } from '../../../peer/events/event-reporter.ts';
import { DirectFeeds } from '../../../peer/feeds/direct-feeds.ts';
import { SwarmClock } from '../../../peer/progress/swarm-clock.ts';
import { SNAPSHOT_PROTOCOL } from '../../../protocols/snapshot/constants.ts';
import type { UpdateFeed } from '../../../protocols/updates/update-feed.ts';
import type { OriginKey, PeerName } from '../../../src/sum/origin.ts';
import type { Clock } from '../../../src/system/clock.ts';
import { frameLayout, frameOf } from '../../support/frames.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';
import { encodedSnapshot, serveReplica, snapshotBytes, snapshotVector } from '../../support/snapshot-transfers.ts';
import { UpdateNode } from '../../support/update-node.ts';

const [lacking] = snapshotVector[0];
const known = ['known/0000000000000001', 3] as const;

/** Creates a peer that fetches snapshots but never adopts them. */
function catchUpOf(world: SimulatedWorld, node: UpdateNode, clock: Clock = world.clock) {
  const { network, members, inbox, log, identity, onInvalid } = node;
  const feeds = new DirectFeeds(
    { network, clock, members, inbox },
    { layout: frameLayout, ackEvery: 1, onInvalid, onTooFarBehind: () => {} },
  );
  const swarm = new SwarmClock(members, 1_000_000);
  const reporter = new EventReporter(clock, { self: network.self, emit: () => {} });
  const accumulator = {} as AccumulatorHost;
  const mentioned: [OriginKey, number][] = [];
  const catchUp = new CatchUp(
    { network, clock, accumulator, identity, members, inbox, log, feeds, swarm, reporter },
    { parameters: 1_000, onMentioned: (...entry) => mentioned.push(entry), onInvalid, onMoved: () => {} },
  );
  return { catchUp, mentioned };
}

const serving = (world: SimulatedWorld, name: PeerName) =>
  UpdateNode.start(world, name, (_node, network) => {
    const snapshot = async () => encodedSnapshot(snapshotBytes(100), [...snapshotVector, known]);
    serveReplica(network, world.clock, snapshotBytes(100), { snapshot });
  });

describe('a peer that is too far behind', () => {
  test('reports every origin in the snapshot header', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const node = await UpdateNode.start(world, 'c');
      const source = await serving(world, 'a');
      await node.meet(source);
      node.inbox.rebase([known]);
      const { catchUp, mentioned } = catchUpOf(world, node);
      catchUp.start();
      catchUp.tooFarBehind(lacking, 'a', 2);
      await world.until(() => catchUp.ready);
      await catchUp.stop();
      expect(mentioned).toEqual([...snapshotVector, known]);
    });
  });

  test('switches to another source if one goes silent mid-transfer', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const hanging = await UpdateNode.start(world, 'a', (_node, network) =>
        network.handle(SNAPSHOT_PROTOCOL, { maxMessageBytes: 1_000 }, () => {}),
      );
      const node = await UpdateNode.start(world, 'c');
      const source = await serving(world, 'b');
      await node.meet(hanging);
      await node.meet(source);
      const { catchUp } = catchUpOf(world, node);
      catchUp.start();
      catchUp.tooFarBehind(lacking, 'a', 2);
      await world.pass(SNAPSHOT_DELAY_MS + 1_000);
      catchUp.tooFarBehind(lacking, 'b', 2);
      await world.pass(1_000);
      expect(catchUp.ready).toBe(false);
      node.members.disconnected('a');
      // The connection to the source is still open.
      await world.pass(10_000);
      expect(catchUp.ready).toBe(true);
      await catchUp.stop();
    });
  });

  test('starts training even if updates never stop arriving', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const node = await UpdateNode.start(world, 'c');
      const { catchUp } = catchUpOf(world, node);
      const feed = { consumed: () => {} } as unknown as UpdateFeed;
      let published = 0;
      const arrive = async () => {
        node.inbox.accept(known[0], frameOf(++published), feed);
        await world.pass(10);
      };
      await arrive();
      expect(await catchUp.reachSwarm(arrive, new AbortController().signal)).toBe(true);
      expect(node.inbox.waiting).toBeGreaterThan(0);
    });
  });

  test('leaks no timer if applying updates fails before the first round', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      let patience = 0;
      const after: Clock['after'] = (delayMs, action) => {
        const cancel = world.clock.after(delayMs, action);
        if (delayMs !== CATCH_UP_TIMEOUT_MS) return cancel;
        patience++;
        return () => {
          patience--;
          cancel();
        };
      };
      const node = await UpdateNode.start(world, 'c');
      const source = await serving(world, 'a');
      await node.meet(source);
      const { catchUp } = catchUpOf(world, node, { nowMs: () => world.clock.nowMs(), after });
      catchUp.start();
      catchUp.tooFarBehind(lacking, 'a', 2);
      const fail = () => Promise.reject(new Error('cannot be applied'));
      const reached = catchUp.reachSwarm(fail, new AbortController().signal);
      expect(patience).toBe(1);
      await expect(reached).rejects.toThrow('cannot be applied');
      expect(patience).toBe(0);
      await catchUp.stop();
    });
  });
});
