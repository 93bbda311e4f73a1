import { expect, test } from 'vitest';
import { firstNotified, Notifier, Timeout } from '../../../src/support/notifier.ts';
import { sleep } from '../../../src/system/clock.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';

/** Returns how many of the promises have settled after the microtask queue drains. */
async function over(...waits: Promise<void>[]): Promise<number> {
  let count = 0;
  for (const wait of waits) void wait.then(() => count++);
  await new Promise((resolve) => setImmediate(resolve));
  return count;
}

test('wakes all current waiters but no later ones', async () => {
  const notifier = new Notifier();
  notifier.notify();
  const early = [notifier.wait(), notifier.wait()];
  expect(await over(...early)).toBe(0);
  notifier.notify();
  const late = notifier.wait();
  expect(await over(...early)).toBe(2);
  expect(await over(late)).toBe(0);
});

test('a waiter added during a notification waits for the next one', async () => {
  const notifier = new Notifier();
  let woken = 0;
  const again = () => {
    woken++;
    notifier.onNext(again);
  };
  notifier.onNext(again);
  notifier.notify();
  expect(woken).toBe(1);
  notifier.notify();
  expect(woken).toBe(2);
});

test('an abort ends a wait, even if it happened earlier', async () => {
  const notifier = new Notifier();
  const controller = new AbortController();
  const wait = notifier.wait(controller.signal);
  expect(await over(wait)).toBe(0);
  controller.abort();
  expect(await over(wait, notifier.wait(controller.signal))).toBe(2);
});

test('the first of several notifiers ends the wait and removes the other listeners', async () => {
  const notifiers = [new Notifier(), new Notifier()];
  const controller = new AbortController();
  let added = 0;
  let removed = 0;
  for (const notifier of notifiers) {
    const onNext = notifier.onNext.bind(notifier);
    notifier.onNext = (wake) => {
      const cancel = onNext(wake);
      added++;
      return () => {
        removed++;
        return cancel();
      };
    };
  }
  const wait = firstNotified(notifiers, controller.signal);
  notifiers[1]!.notify();
  expect(await over(wait)).toBe(1);
  expect([added, removed]).toEqual([2, 2]);
});

test('a removed listener is not called', () => {
  const notifier = new Notifier();
  let rung = false;
  notifier.onNext(() => {
    rung = true;
  })();
  notifier.notify();
  expect(rung).toBe(false);
});

test('a timeout notifies after its delay and then stays elapsed', async () => {
  const clock = new VirtualClock();
  const timeout = new Timeout(clock, 100);
  expect(timeout.hasElapsed).toBe(false);
  await clock.run(timeout.wait());
  expect([timeout.hasElapsed, clock.nowMs()]).toEqual([true, 100]);
});

test('a canceled timeout never notifies', async () => {
  const clock = new VirtualClock();
  const timeout = new Timeout(clock, 100);
  let times = 0;
  timeout.onNext(() => times++);
  timeout.cancel();
  await clock.run(sleep(clock, 200));
  expect([timeout.hasElapsed, times]).toEqual([false, 0]);
});
