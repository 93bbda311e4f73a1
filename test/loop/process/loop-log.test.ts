import { expect, test } from 'vitest';
import { estimateLoop } from '../../../loop/process/estimate-loop.ts';
import { LoopLog } from '../../../loop/process/loop-log.ts';
import { sleep } from '../../../src/system/clock.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';

test('progress lines give the rates of their own interval, and say if the peer is alone or counts no step', async () => {
  const clock = new VirtualClock(0);
  const lines: string[] = [];
  const log = new LoopLog(clock, (level, line) => lines.push(`${level} ${line}`));
  let activity = { step: 40, localSteps: 0, blockedMs: 0, busyMs: 0, bytesSent: 1_000, peersInReach: 3 };
  const run = async () => {
    log.joined({ name: 'gpt', state: undefined, shard: 2, peers: 4, source: { kind: 'swarm' } }, () => activity);
    activity = { ...activity, bytesSent: 3_000 };
    await sleep(clock, 11_000);
    activity = {
      step: 1_040,
      localSteps: 1_000,
      blockedMs: 3_000,
      busyMs: 18_000,
      bytesSent: 90_003_000,
      peersInReach: 1,
    };
    await sleep(clock, 60_000);
  };
  await clock.run(run(), 100_000);
  expect(lines).toEqual([
    'info joined "gpt" as shard 2 of 4, 3 of 4 peers in reach; continuing at step 40 with the weights of the swarm',
    expect.stringMatching(/^info step 40: 3 of 4 peers in reach, uploading 200 B\/s, .*; no step has been counted/),
    'info step 1,040: training alone, uploading 1.5 MB/s, blocked 5% of the time, sidecar busy 30%',
  ]);
});

test('the estimate is logged once, and not before the link has been measured', async () => {
  const clock = new VirtualClock(0);
  const lines: string[] = [];
  const log = new LoopLog(clock, (_, line) => lines.push(line));
  const measured = estimateLoop({ parameters: 124e6, stepMs: 300, uplinkBytesPerSecond: 2.5e6, peers: 4 });
  const totals = { step: 1, localSteps: 1, blockedMs: 0, busyMs: 0, bytesSent: 0, peersInReach: 4 };
  let estimate = { ...measured, bits: Number.POSITIVE_INFINITY };
  const run = async () => {
    const joined = { name: undefined, state: undefined, shard: 0, peers: 4, source: { kind: 'own' } } as const;
    log.joined(joined, () => ({ ...totals, estimate }));
    await sleep(clock, 71_000);
    estimate = measured;
    await sleep(clock, 120_000);
  };
  await clock.run(run(), 200_000);
  const estimates = lines.filter((line) => line.startsWith('the link allows'));
  expect(estimates).toEqual([expect.stringContaining('allows 0.048 bits')]);
});
