import { expect, test } from 'vitest';
import { BAN_MS, PeerBans } from '../../../peer/membership/peer-bans.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';

function pass(clock: VirtualClock, ms: number): Promise<void> {
  return clock.run(new Promise((resolve) => clock.after(ms, resolve)));
}

test('a few violations are tolerated, and more cause a temporary ban that is reported once', async () => {
  const clock = new VirtualClock();
  const peerBans = new PeerBans(clock);
  const told = Array.from({ length: 20 }, () => peerBans.recordViolation('liar'));
  expect(told.indexOf(true)).toBe(8);
  expect(told.filter((each) => each)).toHaveLength(1);
  expect([peerBans.isBanned('liar'), peerBans.isBanned('other')]).toEqual([true, false]);
  await pass(clock, BAN_MS + 1);
  expect(peerBans.isBanned('liar')).toBe(false);
  // After the ban, the next violation triggers a new one.
  expect(peerBans.recordViolation('liar')).toBe(true);
});

test('violations that are hours apart do not add up', async () => {
  const clock = new VirtualClock();
  const peerBans = new PeerBans(clock);
  for (let n = 0; n < 100; n++) {
    expect(peerBans.recordViolation('clumsy')).toBe(false);
    await pass(clock, 3_600_001);
  }
});

test('reconnecting every few seconds is tolerated, but reconnecting constantly is not', async () => {
  const clock = new VirtualClock();
  const peerBans = new PeerBans(clock);
  for (let n = 0; n < 100; n++) {
    expect(peerBans.recordConnection('far away')).toBe(false);
    await pass(clock, 3_000);
  }
  const told = Array.from({ length: 30 }, () => peerBans.recordConnection('restless'));
  expect(told.filter((each) => each)).toHaveLength(1);
  expect(peerBans.isBanned('restless')).toBe(true);
});

test('the number of stored bans is bounded', () => {
  const peerBans = new PeerBans(new VirtualClock());
  const ban = (name: string) => {
    while (!peerBans.recordViolation(name));
  };
  ban('first');
  for (let n = 0; n < 4095; n++) ban(`liar-${n}`);
  expect(peerBans.isBanned('first')).toBe(true);
  ban('last');
  expect([peerBans.isBanned('first'), peerBans.isBanned('last')]).toEqual([false, true]);
});
