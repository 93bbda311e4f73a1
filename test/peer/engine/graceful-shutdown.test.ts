import { expect, test } from 'vitest';
import { drainTimeoutMs, STOP_GRACE_MS, shutDownGracefully } from '../../../peer/engine/graceful-shutdown.ts';
import { DirectFeeds } from '../../../peer/feeds/direct-feeds.ts';
import type { PeerState } from '../../../protocols/status/messages.ts';
import { StatusBoard } from '../../../protocols/status/status-board.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import { PeriodicTasks } from '../../../src/system/periodic-tasks.ts';
import { frameLayout, frameOf } from '../../support/frames.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';
import { statusOf } from '../../support/status.ts';
import { UpdateNode } from '../../support/update-node.ts';

/** A peer without a replica. It exchanges updates and status messages, and can shut down gracefully. */
const PLANNED = 3;

interface Leaver {
  readonly node: UpdateNode;
  readonly feeds: DirectFeeds;
  state: PeerState;
  gracefulShutdown(alone?: boolean, relayed?: boolean): Promise<boolean>;
}

async function leaverOf(world: SimulatedWorld, name: PeerName): Promise<Leaver> {
  let board!: StatusBoard;
  const node = await UpdateNode.start(world, name, (node, network) => {
    board = new StatusBoard(
      { network, clock: world.clock },
      {
        topic: 'statuses',
        compose: () => ({
          origin: node.origin,
          state: leaver.state,
          shard: null,
          sentAtMs: world.clock.nowMs(),
          samples: 0,
          published: node.published,
          confirmedAtSamples: null,
          addresses: [],
          applied:
            leaver.state === 'finishing'
              ? { updates: node.inbox.arrived.total(), digest: node.inbox.arrived.digest() }
              : null,
          vector: null,
          dataDigest: null,
        }),
        peers: () => 1,
        isAdmitted: () => true,
        receive: (from, status) => node.members.onStatus(from, status),
        onInvalid: node.onInvalid,
      },
    );
    board.subscribe();
  });
  const { network, members, inbox, source } = node;
  const feeds = new DirectFeeds(
    { network, clock: world.clock, members, inbox },
    {
      layout: frameLayout,
      ackEvery: 1,
      onInvalid: node.onInvalid,
      onTooFarBehind: () => expect.fail('nothing is evicted'),
    },
  );
  const leaver: Leaver = {
    node,
    feeds,
    state: 'training',
    gracefulShutdown: (alone = false, relayed = false) => {
      leaver.state = 'finishing';
      return shutDownGracefully(
        { clock: world.clock, members, inbox, source },
        {
          planned: PLANNED,
          published: () => node.published,
          alone,
          relayed,
          waiting: () => inbox.waiting > 0,
          absorb: async () => {
            await world.pass(30);
            node.absorb();
          },
          announce: () => board.announce(),
        },
      );
    },
  };
  return leaver;
}

async function swarm(world: SimulatedWorld, ...names: PeerName[]): Promise<Leaver[]> {
  const leavers: Leaver[] = [];
  for (const name of names) {
    const leaver = await leaverOf(world, name);
    for (const other of leavers) {
      await leaver.node.meet(other.node);
      leaver.feeds.follow(other.node.network.self);
      other.feeds.follow(name);
    }
    leavers.push(leaver);
  }
  await world.pass(200);
  return leavers;
}

test('peers that finish together leave with equal vectors, well before the timeout', () => {
  const world = new SimulatedWorld({ latencyMs: 40, jitterMs: 30 });
  return world.run(async () => {
    const leavers = await swarm(world, 'a', 'b', 'c');
    const startMs = world.clock.nowMs();
    leavers.forEach(({ node }, i) => node.publish(3 + i));
    expect(await Promise.all(leavers.map((leaver) => leaver.gracefulShutdown()))).toEqual([true, true, true]);
    expect(world.clock.nowMs() - startMs).toBeLessThan(2000);
    for (const { node } of leavers) {
      expect(node.inbox.waiting).toBe(0);
      expect(node.inbox.arrived.equals(leavers[0]!.node.inbox.arrived)).toBe(true);
      expect(node.inbox.arrived.get('c/0000000000000001')).toBe(5);
    }
    await Promise.all(leavers.map(({ feeds }) => feeds.stop()));
  });
});

test('a peer announces its version vector once it has every update that the others announced', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const { members, inbox, source } = await UpdateNode.start(world, 'a', () => {}, { byGossip: true });
    const other = statusOf('b', { published: 3 });
    members.onStatus('b', other);
    let arrived = 0;
    const told: number[] = [];
    await shutDownGracefully(
      { clock: world.clock, members, inbox, source },
      {
        planned: PLANNED,
        published: () => 0,
        alone: false,
        relayed: true,
        waiting: () => arrived < other.published,
        absorb: async () => {
          inbox.acceptOwn(other.origin, ++arrived, frameOf(arrived));
        },
        announce: () => told.push(arrived),
      },
    );
    expect(told.slice(0, 2)).toEqual([0, 3]);
    // The announcement is repeated, because gossip can lose messages.
    expect(told.length).toBeGreaterThan(4);
    expect(new Set(told.slice(2))).toEqual(new Set([3]));
  });
});

test('a peer waits for those that finish later', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const [a, b] = (await swarm(world, 'a', 'b')) as [Leaver, Leaver];
    a.node.publish(1);
    const early = a.gracefulShutdown();
    await world.pass(drainTimeoutMs(PLANNED) / 2);
    b.node.publish(2);
    expect(await Promise.all([early, b.gracefulShutdown()])).toEqual([true, true]);
  });
});

test('a peer does not wait for one that has voted and resumed training', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const [a, b] = (await swarm(world, 'a', 'b')) as [Leaver, Leaver];
    a.node.publish(1);
    const leaving = a.gracefulShutdown();
    await world.pass(1000);
    const { taken } = a.node.inbox;
    const startMs = world.clock.nowMs();
    const heard = (origin: string, state: PeerState, digest: string | null) => {
      const applied = digest === null ? null : { updates: taken.total(), digest };
      a.node.members.onStatus('b', statusOf('b', { origin, state, applied }));
    };
    // The status message sent before resuming arrives late, together with the next one.
    heard('b/0000000000000002', 'finishing', 'f'.repeat(32));
    heard('b/0000000000000003', 'training', null);
    await world.pass(100);
    heard('b/0000000000000004', 'finishing', taken.digest());
    heard('b/0000000000000005', 'training', null);
    expect(await leaving).toBe(true);
    expect(world.clock.nowMs() - startMs).toBe(100);
    await b.feeds.stop();
  });
});

test('a peer times out waiting for one that never finishes', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const [a] = (await swarm(world, 'a', 'b')) as [Leaver, Leaver];
    a.node.publish(1);
    const startMs = world.clock.nowMs();
    const words = new PeriodicTasks(world.clock);
    words.every(1_000, () => a.node.members.seen('b'));
    expect(await a.gracefulShutdown()).toBe(false);
    expect(world.clock.nowMs() - startMs).toBe(drainTimeoutMs(PLANNED));
    words.stop();
    // It also stops waiting for a peer that is silent for that long.
    expect(await a.gracefulShutdown()).toBe(true);
    expect(world.clock.nowMs() - startMs).toBeLessThan(2 * drainTimeoutMs(PLANNED));
  });
});

test('a peer keeps waiting for one that has stopped and lacks updates, even if its messages are overdue', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const [a, b] = (await swarm(world, 'a', 'b')) as [Leaver, Leaver];
    a.node.publish(1);
    a.node.members.onStatus(
      'b',
      statusOf('b', { state: 'finishing', applied: { updates: 0, digest: 'f'.repeat(32) } }),
    );
    world.hub.block(['b'], ['a']);
    expect(await a.gracefulShutdown()).toBe(false);
    expect(a.node.members.isOverdue(a.node.members.get('b')!)).toBe(true);
    world.hub.block([], []);
    await Promise.all([a, b].map(({ feeds }) => feeds.stop()));
  });
});

test('a peer that leaves alone waits until the others acknowledge its updates', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const [a, b] = (await swarm(world, 'a', 'b')) as [Leaver, Leaver];
    a.node.publish(4);
    let gone = false;
    const leaving = a.gracefulShutdown(true).then((covered) => {
      gone = true;
      return covered;
    });
    await world.pass(1000);
    expect([gone, b.node.inbox.waiting]).toEqual([false, 4]);
    b.node.absorb();
    expect(await leaving).toBe(true);
  });
});

test('a peer whose updates are relayed waits only for its own subscribers', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const [a, b, c] = (await swarm(world, 'a', 'b', 'c')) as [Leaver, Leaver, Leaver];
    for (const { feeds } of [b, c]) await feeds.stop();
    a.node.publish(4);
    // No peer has received the updates yet.
    expect(await a.gracefulShutdown(true, true)).toBe(false);
    const taking = b.node.feedOf(world, 'a', ['a']);
    await world.until(() => b.node.inbox.waiting === 4);
    b.node.absorb();
    expect(await a.gracefulShutdown(true, true)).toBe(true);
    expect(await a.gracefulShutdown(true, false)).toBe(false);
    await taking.stop();
  });
});

test('peers that are stopped at about the same time finish with the same updates', () => {
  const world = new SimulatedWorld({ latencyMs: 40, jitterMs: 30 });
  return world.run(async () => {
    const leavers = await swarm(world, 'a', 'b', 'c');
    const leaving: Promise<boolean>[] = [];
    for (const leaver of leavers) {
      leaving.push(leaver.gracefulShutdown(true));
      await world.pass(STOP_GRACE_MS / 5);
      // The peers that have not been stopped yet keep publishing.
      for (const { node, state } of leavers) if (state === 'training') node.publish(3);
    }
    expect(await Promise.all(leaving)).toEqual([true, true, true]);
    for (const { node } of leavers) expect(node.inbox.taken.equals(leavers[0]!.node.inbox.taken)).toBe(true);
    await Promise.all(leavers.map(({ feeds }) => feeds.stop()));
  });
});

test('a peer that is alone or has shared nothing leaves immediately', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const [a, b] = (await swarm(world, 'a', 'b')) as [Leaver, Leaver];
    const startMs = world.clock.nowMs();
    expect(await a.gracefulShutdown()).toBe(true);
    b.node.publish(1);
    b.node.members.disconnected('a');
    expect(await b.gracefulShutdown()).toBe(true);
    expect(world.clock.nowMs()).toBe(startMs);
  });
});

test('a peer stops waiting for one that is detected as dead', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const [a] = (await swarm(world, 'a', 'b')) as [Leaver, Leaver];
    a.node.publish(1);
    const leaving = a.gracefulShutdown();
    await world.pass(1000);
    const startMs = world.clock.nowMs();
    world.hub.cut('b');
    a.node.members.disconnected('b');
    expect(await leaving).toBe(true);
    expect(world.clock.nowMs()).toBe(startMs);
  });
});
