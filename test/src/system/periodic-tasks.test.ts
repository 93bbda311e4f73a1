import { expect, test } from 'vitest';
import { sleep } from '../../../src/system/clock.ts';
import { PeriodicTasks } from '../../../src/system/periodic-tasks.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';

test('periodic tasks run immediately and at each interval until stopped', async () => {
  const clock = new VirtualClock();
  const tasks = new PeriodicTasks(clock);
  const done: string[] = [];
  tasks.every(100, () => done.push('often'));
  tasks.every(250, () => done.push('seldom'));
  await clock.run(sleep(clock, 499));
  expect(done.filter((what) => what === 'often')).toHaveLength(5);
  expect(done.filter((what) => what === 'seldom')).toHaveLength(2);
  tasks.stop();
  tasks.every(100, () => done.push('late'));
  await clock.run(sleep(clock, 1000));
  expect(done).toHaveLength(7);
});
