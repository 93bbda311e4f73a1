import { beforeEach, expect, test } from 'vitest';
import { CLAIM_MS, MAX_STARVED_MS, Repair, STARVED_MS } from '../../../peer/feeds/repair.ts';
import { sortClockwise } from '../../../peer/membership/finger-table.ts';
import { ringPosition } from '../../../protocols/updates/scope.ts';
import { frameOf } from '../../support/frames.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';
import { statusOf } from '../../support/status.ts';
import { UpdateNode } from '../../support/update-node.ts';

/** Peers in ring order, starting from this peer. */
const [near, middle, far] = sortClockwise(ringPosition('self'), ['a', 'b', 'c']) as [string, string, string];

let world: SimulatedWorld;
let node: UpdateNode;
let repair: Repair;
let starved: string[];
/** The current update delay. */
let delays: { delayMs: number };

beforeEach(async () => {
  world = new SimulatedWorld();
  node = await UpdateNode.start(world, 'self', () => {}, { byGossip: true });
  delays = { delayMs: 0 };
  repair = new Repair({ clock: world.clock, members: node.members, inbox: node.inbox, delays }, 'self');
  starved = [];
});

const look = (...sources: string[]) => repair.refresh(sources, (name) => starved.push(name));
const hear = (name: string, replaced = {}) => node.members.onStatus(name, statusOf(name, replaced));
const take = (name: string, to: number) => node.inbox.acceptOwn(`${name}/0000000000000001`, to, frameOf(to));

test('include live peers before the nearest source, and followed peers that are not members', () => {
  for (const name of [near, middle, far]) hear(name);
  repair.follow('unknown');
  look(middle);
  expect(repair.names()).toEqual([near, 'unknown'].sort());
  expect(repair.hasAll([near])).toBe(true);
  expect(repair.hasAll([near, far])).toBe(false);
  look(near);
  expect(repair.names()).toEqual(['unknown']);
});

test('include departed peers, unless they left gracefully and all their updates have arrived', () => {
  for (const name of [near, middle, far]) hear(name, { published: 1 });
  look(near);
  expect(repair.names()).toEqual([]);
  take(middle, 1);
  hear(middle, { published: 1, state: 'left' });
  hear(far, { published: 1, state: 'left' });
  look(near);
  expect([repair.names(), repair.isLacking]).toEqual([[far], true]);
  take(far, 1);
  look(near);
  expect([repair.names(), repair.isLacking]).toEqual([[far], false]);
});

test('are starved later if all updates are delayed', () =>
  world.run(async () => {
    hear(far, { published: 1 });
    const starvesWithin = async (ms: number) => {
      look(near);
      await world.pass(ms);
      look(near);
      return starved.length > 0;
    };
    delays.delayMs = STARVED_MS - 1_000;
    expect(await starvesWithin(2 * STARVED_MS)).toBe(false);
    expect(await starvesWithin(STARVED_MS)).toBe(true);
    // The timeout is capped, even if a wrong clock inflates the delay.
    delays.delayMs = 1e9;
    expect(repair.timeoutMs).toBe(MAX_STARVED_MS);
  }));

test('include starved peers, until a while after their updates arrive', () =>
  world.run(async () => {
    const pass = async (ms: number) => {
      for (let passed = 0; passed < ms; passed += 500) {
        await world.pass(500);
        look(near);
      }
    };
    hear(near);
    hear(far, { published: 2 });
    look(near);
    await pass(STARVED_MS - 500);
    take(far, 1);
    await pass(STARVED_MS - 500);
    expect([repair.names(), starved]).toEqual([[], []]);
    await pass(1_000);
    expect([repair.names(), starved, repair.isLacking]).toEqual([[far], [far], true]);
    take(far, 2);
    await pass(5_000);
    expect([repair.names(), repair.isLacking]).toEqual([[far], false]);
    await pass(6_000);
    expect(repair.names()).toEqual([]);
    expect(starved).toEqual([far]);
  }));

test('exclude a peer that restarted, once all updates of its new origin have arrived', () =>
  world.run(async () => {
    hear(near);
    hear(far, { published: 500 });
    for (let passed = 0; passed <= STARVED_MS; passed += 500) {
      look(near);
      await world.pass(500);
    }
    expect(repair.names()).toEqual([far]);
    hear(far, { origin: `${far}/0000000000000002`, published: 0 });
    look(near);
    expect(repair.names()).toEqual([]);
  }));

test('exclude unknown peers, even if a source reports a gap for them', () => {
  hear(near);
  repair.starve(far);
  hear(far);
  look(near);
  expect(repair.names()).toEqual([]);
});

test('include peers with a claim on a former origin, until the claim is met or expires', () =>
  world.run(async () => {
    const former = (name: string) => `${name}/00000000000000ff` as const;
    hear(near);
    hear(far, { published: 2 });
    take(far, 2);
    for (const name of ['self', far, 'unknown']) repair.recordClaim(former(name), 3);
    // For a peer's current origin, only its own status counts.
    repair.recordClaim(`${near}/0000000000000001`, 3);
    look(near, far);
    expect([repair.names(), repair.isLacking]).toEqual([[far, 'self', 'unknown'].sort(), true]);
    node.inbox.acceptOwn(former(far), 3, frameOf(3));
    look(near, far);
    expect([repair.names(), repair.isLacking]).toEqual([['self', 'unknown'], true]);
    await world.pass(CLAIM_MS);
    look(near, far);
    expect([repair.names(), repair.isLacking]).toEqual([['self', 'unknown'], false]);
  }));

test('exclude the sources themselves', () =>
  world.run(async () => {
    hear(near);
    hear(far, { published: 2 });
    for (let passed = 0; passed <= STARVED_MS; passed += 500) {
      look(near, far);
      await world.pass(500);
    }
    look(near, far);
    expect([repair.names(), starved]).toEqual([[], [far]]);
    repair.starve(far);
    look(near, far);
    expect(repair.names()).toEqual([]);
    look(near);
    expect(repair.names()).toEqual([far]);
  }));
