import { expect, test } from 'vitest';
import { EventReporter } from '../../../peer/events/event-reporter.ts';
import { Members } from '../../../peer/membership/members.ts';
import { SplitWatch } from '../../../peer/membership/split-watch.ts';
import type { LoopStatus, Status } from '../../../protocols/status/messages.ts';
import { sleep } from '../../../src/system/clock.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';
import { statusOf } from '../../support/status.ts';

const lost: Partial<Status> = { shard: 1, state: 'training' };
const left: Partial<Status> = { shard: 1, state: 'left', applied: { updates: 1, digest: '00' } };
const finished: Partial<Status> = { ...left, loop: { final: {} } as LoopStatus };

test.each<[string, Partial<Status>[], boolean]>([
  ['is not missed once its replacement has finished and exited', [lost, finished], true],
  ['is missed if its replacement has left early', [lost, left], false],
  ['is missed if only its predecessor has finished', [finished, lost], false],
  ['is missed if only another shard has finished', [lost, { ...finished, shard: 2 }], false],
])('a lost peer %s', async (_, lastStatuses, complete) => {
  const clock = new VirtualClock();
  const members = new Members(clock, () => {});
  const reporter = new EventReporter(clock, { self: 'self', emit: () => {} });
  const watch = new SplitWatch({ network: { hasExited: () => false }, clock, members, reporter, lacks: () => false });
  for (const [name, status] of Object.entries(lastStatuses)) {
    members.admit(name);
    members.onStatus(name, statusOf(name, status));
    members.disconnected(name);
    await clock.run(sleep(clock, 1_000));
  }
  expect(watch.conclude().complete).toBe(complete);
});
