import { expect, test } from 'vitest';
import { BatchTimer } from '../../../protocols/updates/batch-timer.ts';
import {
  BATCH_INTERVAL_MS,
  BATCH_INTERVAL_MS_PER_ORIGIN,
  MAX_BATCH_INTERVAL_MS,
} from '../../../protocols/updates/constants.ts';
import { UpdateLog } from '../../../src/sum/update-log.ts';
import { sleep } from '../../../src/system/clock.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';

function gatheringOf(origins: number) {
  const clock = new VirtualClock();
  const log = new UpdateLog(2 ** 30);
  for (let n = 0; n < origins; n++) log.append({ origin: `o${n}`, from: 0, to: 1, bytes: new Uint8Array(1) });
  const gathering = new BatchTimer({ clock, log });
  const resumed: string[] = [];
  const wait = (name: string) => gathering.onIntervalEnd(() => resumed.push(`${name} ${clock.nowMs()}`));
  return { wait, resumed, pass: (ms: number) => clock.run(sleep(clock, ms)) };
}

test('all waiters resume together, whenever they started waiting', async () => {
  const { wait, resumed, pass } = gatheringOf(1);
  wait('a');
  await pass(BATCH_INTERVAL_MS / 2);
  wait('b');
  wait('gone')();
  await pass(BATCH_INTERVAL_MS);
  expect(resumed).toEqual([`a ${BATCH_INTERVAL_MS}`, `b ${BATCH_INTERVAL_MS}`]);
  wait('c');
  await pass(BATCH_INTERVAL_MS);
  expect(resumed[2]).toBe(`c ${2.5 * BATCH_INTERVAL_MS}`);
});

test.each([
  [32, BATCH_INTERVAL_MS],
  [100, 76 * BATCH_INTERVAL_MS_PER_ORIGIN],
  [10_000, MAX_BATCH_INTERVAL_MS],
])('with %i origins in the log an interval takes %i ms', async (origins, intervalMs) => {
  const { wait, resumed, pass } = gatheringOf(origins);
  wait('a');
  await pass(2 * MAX_BATCH_INTERVAL_MS);
  expect(resumed).toEqual([`a ${intervalMs}`]);
});
