import { expect, test } from 'vitest';
import { Members } from '../../../peer/membership/members.ts';
import { SwarmClock } from '../../../peer/progress/swarm-clock.ts';
import { AssumedSwarmClock } from '../../../peer/strategies/baselines/isolation.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';
import { statusOf } from '../../support/status.ts';

test('the swarm count is the sum over all peers, including those that have left', () => {
  const members = new Members(new VirtualClock(), () => {});
  const swarm = new SwarmClock(members, 1_000_000);
  expect(swarm.samples()).toBe(0);
  swarm.trained(10);
  swarm.trained(5);
  members.admit('a');
  members.onStatus('a', statusOf('a', { samples: 100 }));
  members.admit('b');
  members.onStatus('b', statusOf('b', { samples: 1000 }));
  expect([swarm.own, swarm.samples()]).toEqual([15, 1115]);
  members.disconnected('b');
  swarm.recordPeer('a', 101);
  expect(swarm.samples()).toBe(1116);
});

test('without an exchange, the other peers are assumed to match this peer', () => {
  const members = new Members(new VirtualClock(), () => {});
  const swarm = new AssumedSwarmClock(members, { peers: 4, limits: { samples: 1_000_000, seconds: 1 } });
  swarm.trained(25);
  members.admit('a');
  members.onStatus('a', statusOf('a', { samples: 7 }));
  expect(swarm.samples()).toBe(100);
});

test('a false sample count is capped at a multiple of the second-highest count', () => {
  const members = new Members(new VirtualClock(), () => {});
  const swarm = new SwarmClock(members, 1_000_000);
  for (const [name, samples] of [
    ['a', 100],
    ['b', 90],
    ['liar', 2 ** 48],
  ] as const) {
    members.admit(name);
    members.onStatus(name, statusOf(name, { samples }));
  }
  swarm.trained(80);
  expect(swarm.samples()).toBe(80 + 100 + 90 + 16 * 100);
  // A late joiner that has not trained yet has the same swarm count as the others.
  const late = new SwarmClock(members, 1_000_000);
  late.recordPeer('b', 2 ** 40);
  expect(late.samples()).toBe(2_000_100);
});

test('snapshot headers cannot end the run, however many peers they invent', () => {
  const members = new Members(new VirtualClock(), () => {});
  const swarm = new SwarmClock(members, 1_000_000);
  swarm.trained(80);
  for (const name of ['a', 'b']) swarm.recordPeer(name, 100);
  const ghosts = [...Array(50).keys()].map((n) => [`ghost-${n}`, 2 ** 40] as const);
  const unnamed: [string, number] = ['unnamed', 10];
  const vector = [...ghosts, ['a', 0] as const, ['self', 0] as const].map(
    ([name]) => [`${name}/0000000000000001`, 1] as [string, number],
  );
  for (let times = 0; times < 3; times++) {
    swarm.recordSnapshotHeader(
      { vector, samples: [...ghosts.map(([name, n]): [string, number] => [name, n]), unnamed] },
      'self',
    );
    expect(swarm.samples()).toBe(80 + 200 + 16 * 100);
  }
  swarm.recordSnapshotHeader({ vector, samples: [['self', 2 ** 40]] }, 'self');
  expect(swarm.own).toBe(16 * 100);
  expect([...swarm.ofOthers()].some(([name]) => name === 'unnamed')).toBe(false);
});

test('a secondhand count adds only its excess over the firsthand count', () => {
  const swarm = new SwarmClock(new Members(new VirtualClock(), () => {}), 1_000_000);
  for (const [name, told] of [
    ['a', 100],
    ['b', 100],
  ] as const)
    swarm.recordPeer(name, told);
  swarm.recordSecondhand('a', 130);
  swarm.recordSecondhand('b', 70);
  swarm.recordSecondhand('gone', 60);
  expect(swarm.samples()).toBe(290);
  expect(new Map(swarm.ofOthers())).toEqual(
    new Map([
      ['a', 130],
      ['b', 100],
      ['gone', 60],
    ]),
  );
});

test('no count exceeds the sample limit of the run', () => {
  const members = new Members(new VirtualClock(), () => {});
  const swarm = new SwarmClock(members, 500);
  members.admit('liar');
  swarm.recordPeer('liar', 2 ** 48);
  expect(swarm.samples()).toBe(500);
});

test('counts of departed peers and of this peer follow the highest report', () => {
  const swarm = new SwarmClock(new Members(new VirtualClock(), () => {}), 1_000_000);
  swarm.trained(10);
  swarm.recordPeer('gone', 100);
  swarm.recordPeer('gone', 90);
  swarm.recordOwn(50);
  swarm.trained(5);
  swarm.recordOwn(40);
  expect([swarm.own, swarm.samples(), [...swarm.ofOthers()]]).toEqual([55, 155, [['gone', 100]]]);
});
