import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { parseLoggedTarget } from '../../../../loop/results/logged-target.ts';
import { scriptWorkload } from '../../../../loop/results/script-workload.ts';
import { readRun } from '../../../../runner/results/logs/read-run.ts';
import { timeLines } from '../../../../runner/results/summary/summary-lines.ts';
import type { Workload } from '../../../../runner/results/workload.ts';
import { trainerWorkload } from '../../../../trainer/results/trainer-workload.ts';
import { manifest, START_MS } from '../logs/swarm-logs.ts';

const folder = await mkdtemp(join(tmpdir(), 'murmur-time-'));
afterAll(() => rm(folder, { recursive: true }));

const SHARDS = [0, 1, 2];
const HANDSHAKE_BYTES = 5_000;
const TARGET_STEP = 20;

interface Launch {
  /** In seconds since the run was launched. */
  readonly listensAt: (shard: number) => number;
  readonly startsAt: number;
  readonly fromStep: number;
  readonly toStep: number;
  /** The step of the checkpoint, if the loop skips from there to `fromStep`. */
  readonly restoredStep?: number;
}

/** The events of one process. A step takes one second, counts as one sample and sends 100 bytes. */
function eventsOf(
  shard: number,
  { listensAt, startsAt, fromStep, toStep, restoredStep = fromStep }: Launch,
  isScript: boolean,
) {
  const at = (seconds: number, type: string, fields: object) => ({
    ...{ atMs: START_MS + 1000 * seconds, peer: `peer-${shard}`, type },
    ...fields,
  });
  const run = isScript ? { manifest: 'digest', run: { name: 'loop', peers: 3, parameters: 79_510 } } : {};
  const counts = (step: number) => ({ swarmSamples: 3 * step, bytesSent: HANDSHAKE_BYTES + 100 * (step - fromStep) });
  const steps = Array.from({ length: toStep - fromStep }, (_, k) => fromStep + k + 1).flatMap((step) => {
    const seconds = startsAt + step - fromStep;
    const progress = {
      ...{ ...counts(step), round: step, samples: step, samplesPerSecond: 1, loss: 1, accuracy: null },
      ...{ latentAccuracy: null, bytesReceived: 0, updateAgeSeconds: null, published: step, applied: {} },
      ...{ members: 3, lookahead: 'auto' },
    };
    const reached = isScript
      ? [at(seconds, 'logged', { ...counts(step), step, values: { step } })]
      : step === TARGET_STEP
        ? [at(seconds, 'converged', counts(step))]
        : [];
    return [at(seconds, 'progress', { progress }), ...reached];
  });
  return [
    at(listensAt(shard), 'listening', { shard, addresses: [], ...run }),
    ...(fromStep > 0
      ? [at(listensAt(shard), 'restored', { samples: restoredStep, rounds: restoredStep, tookSeconds: 0 })]
      : []),
    at(startsAt, 'started', { members: 3, samples: fromStep, ...counts(fromStep) }),
    ...steps,
  ];
}

describe.each<[string, Workload]>([
  ['the trainer', trainerWorkload(manifest)],
  ['a script', scriptWorkload(parseLoggedTarget(`step>=${TARGET_STEP}`))],
])('the time to target of %s', (name, workload) => {
  async function report(launches: readonly Launch[], shards = SHARDS, lacking?: number) {
    const files = shards.map((shard) => join(folder, `${name}-${shard}.jsonl`));
    for (const [k, shard] of shards.entries()) {
      const events = launches
        .slice(shard === lacking ? 1 : 0)
        .flatMap((launch) => eventsOf(shard, launch, name === 'a script'));
      await writeFile(files[k]!, events.map((event) => `${JSON.stringify(event)}\n`).join(''));
    }
    const { metrics, events } = await readRun(workload, files);
    const summary = workload.summarize(metrics, events);
    return { summary, lines: Object.fromEntries(timeLines({ workload, summary })) };
  }
  const whole = { listensAt: () => 0, startsAt: 2, fromStep: 0, toStep: TARGET_STEP };
  const first = { ...whole, toStep: 12 };
  const second = { listensAt: () => 1000, startsAt: 1004, fromStep: 12, toStep: TARGET_STEP };
  const cost = { converged: true, timeToTargetSeconds: 20, samplesToTarget: 60 };

  test('starts with the first step, however late a host is', async () => {
    const { summary, lines } = await report([{ ...whole, listensAt: (shard) => 28 * shard, startsAt: 57 }]);
    expect(summary).toMatchObject({ ...cost, startupSeconds: 57, pausesSeconds: [] });
    expect(lines).toMatchObject({ startup: '57.0 s before the first step, not counted' });
    expect(lines).not.toHaveProperty('resumed');
  });

  test('covers all launches without the pause between them, as its samples and bytes do', async () => {
    const { summary, lines } = await report([first, second]);
    expect(summary).toMatchObject({ ...cost, pausesSeconds: [990], lacksEarlierLogs: false });
    expect(summary.bytes.sentToTarget).toBe((await report([whole])).summary.bytes.sentToTarget);
    expect(summary.bytes.sentToTarget).toBeLessThanOrEqual(6_000);
    expect(summary.bytes.sentToTarget).toBeGreaterThanOrEqual(5_900);
    expect(lines['resumed']).toMatch(/^after 1 pause of .* not counted$/);
  });

  test('includes the steps that a crash has made the swarm repeat', async () => {
    const { summary } = await report([first, { ...second, fromStep: 9 }]);
    expect(summary).toMatchObject({ timeToTargetSeconds: 23, samplesToTarget: 69 });
  });

  test('does not count the steps that a restarted loop has skipped', async () => {
    const { summary } = await report([
      { ...first, toStep: 11 },
      { ...second, restoredStep: 11 },
    ]);
    expect(summary).toMatchObject({ timeToTargetSeconds: 19, samplesToTarget: 57, lacksEarlierLogs: false });
  });

  test.each([
    ['the first launch', [second]],
    ['a launch in between', [{ ...first, toStep: 2 }, second]],
  ])('is unknown without the logs of %s', async (_, launches) => {
    const { summary, lines } = await report(launches);
    expect(summary).toMatchObject({ converged: true, timeToTargetSeconds: null, bytes: { sentToTarget: null } });
    expect(lines['time to target']).toMatch(/^unknown, but .* was reached$/);
    expect(lines['resumed']).toBe('from earlier training whose logs are missing');
  });

  test("is known if one peer's log lacks a launch, but the swarm's bytes are not", async () => {
    const { summary } = await report([first, second], SHARDS, 1);
    expect(summary).toMatchObject({ ...cost, bytes: { sentToTarget: null } });
  });

  test('is unknown from the log of one peer that has paused', async () => {
    expect((await report([first, second], [0])).summary).toMatchObject({ converged: true, timeToTargetSeconds: null });
  });

  test("is known from one peer's log, but the swarm's bytes are not", async () => {
    const { summary } = await report([whole], [0]);
    expect(summary).toMatchObject({ ...cost, missingLogs: 2, bytes: { sentToTarget: null } });
  });
});
