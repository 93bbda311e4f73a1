import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  FingerTable,
  geometricBuckets,
  rotationIntervalMs,
  sortClockwise,
} from '../../../peer/membership/finger-table.ts';
import { Members } from '../../../peer/membership/members.ts';
import { ringDistance, ringPosition } from '../../../protocols/updates/scope.ts';
import { MAX_FEEDS } from '../../../src/config/swarm-config.ts';
import { sleep } from '../../../src/system/clock.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';
import { statusOf } from '../../support/status.ts';

test('buckets cover all peers, do not exceed the requested count, and start with the nearest peer alone', async () => {
  await fc.assert(
    fc.property(fc.nat({ max: 5000 }), fc.integer({ min: 2, max: MAX_FEEDS }), (length, count) => {
      const list = Array.from({ length }, (_, n) => n);
      const classes = geometricBuckets(list, count);
      expect(classes.flat()).toEqual(list);
      expect(classes.length).toBe(Math.min(length, count));
      if (length > 0) expect(classes[0]).toEqual([0]);
      for (const each of classes) expect(each.length).toBeGreaterThan(0);
    }),
  );
});

/** Builds the finger tables of a swarm with full membership, at one instant. */
function everyones(clock: VirtualClock, count: number, peers: number): Map<string, FingerTable> {
  const names = Array.from({ length: peers }, (_, n) => `peer-${n}`);
  return new Map(
    names.map((self) => {
      const members = new Members(clock, () => {}, true);
      for (const name of names) if (name !== self) members.onStatus(name, statusOf(name));
      return [self, new FingerTable({ clock, members }, { self, count, planned: peers })];
    }),
  );
}

describe('fingers', () => {
  test.each([
    [16, 6, 6],
    [64, 6, 9],
    [256, MAX_FEEDS, 11],
  ])('connect %i peers with %i fingers each in at most %i hops', (peers, count, most) => {
    const fingerTable = everyones(new VirtualClock(), count, peers);
    const names = [...fingerTable.keys()];
    const sources = new Map(
      [...fingerTable].map(([self, own]) => [
        self,
        sortClockwise(
          ringPosition(self),
          own.buckets().map(([first]) => first!),
        ),
      ]),
    );
    const steps = (from: string, to: string) => ringDistance(ringPosition(from), ringPosition(to));
    let longest = 0;
    for (const from of names) {
      for (const to of names) {
        let hops = 0;
        for (let at = from; at !== to; hops++) {
          const next = sources.get(at)!.findLast((source) => steps(at, source) <= steps(at, to))!;
          if (steps(next, to) >= steps(at, to)) expect.fail(`${next} is no nearer to ${to} than ${at}`);
          at = next;
        }
        longest = Math.max(longest, hops);
      }
    }
    expect(longest).toBeLessThanOrEqual(most);
  });

  test.each([0, 3, 11])('pick each of 64 peers once per bucket, after %i rotations', async (turns) => {
    const clock = new VirtualClock();
    const fingerTable = everyones(clock, 6, 64);
    await clock.run(sleep(clock, turns * rotationIntervalMs(64)));
    for (let index = 0; index < 6; index++) {
      const taken = [...fingerTable.values()].map((own) => own.buckets()[index]![0]);
      expect(new Set(taken).size).toBe(64);
    }
  });

  test('rotate one at a time', () => {
    const clock = new VirtualClock();
    const fingerTable = everyones(clock, 4, 64).get('peer-0')!;
    const turns: string[][] = [];
    return clock
      .run(
        (async () => {
          for (let turn = 0; turn < 8; turn++) {
            turns.push(fingerTable.buckets().map(([first]) => first!));
            await sleep(clock, rotationIntervalMs(64));
          }
        })(),
      )
      .then(() => {
        for (const [turn, now] of turns.entries()) {
          const changed = now.filter((name, index) => turn > 0 && name !== turns[turn - 1]![index]);
          expect(changed.length).toBeLessThanOrEqual(1);
        }
        expect(new Set(turns.map((now) => now[3])).size).toBeGreaterThan(1);
        expect(new Set(turns.map((now) => now[0])).size).toBe(1);
      });
  });
});
