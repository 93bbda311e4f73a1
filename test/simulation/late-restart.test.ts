/** @module-tag slow */
import { afterAll, expect, test } from 'vitest';
import type { Fault } from '../../runner/simulator/faults.ts';
import { expectOneModel, runAudited } from './law.ts';
import { digits, perceptron, prepared } from './small-swarm.ts';

const { dataset, samples } = digits({ train: 400, test: 100 }, 100);
const { manifest, compute } = await prepared({
  name: 'late-restart',
  peers: 2,
  model: () => perceptron(4),
  training: { batchSize: 8 },
  target: { value: 1 },
  limits: { samples: 2 * 8 * 60 },
});
afterAll(() => compute.dispose());

const swarm = { manifest, link: { latencyMs: 5 }, model: { stepMs: 500, evaluationMs: 0 }, checkpointSeconds: 5 };

/** Peer 1 restarts from an early checkpoint just before the end, and has to fetch all later updates over a slow link. */
function restart(checkpointAtMs: number, bytesPerSecond: number, ...later: Fault[]) {
  const faults: Fault[] = [
    { kind: 'freeze-disk', peer: 1, atMs: checkpointAtMs },
    { kind: 'crash', peer: 1, atMs: 29_000 },
    { kind: 'relink', link: { latencyMs: 50, bytesPerSecond }, atMs: 29_100 },
    { kind: 'start', peer: 1, atMs: 29_500 },
    ...later,
  ];
  return runAudited({ compute, dataset, samples }, { ...swarm, faults });
}

test('a restarted peer ends with the same model, although each batch of updates takes half a minute', async () => {
  const outcome = await restart(22_000, 2_000);
  expectOneModel(outcome, 2, ['PEER_LATE']);
  expect(outcome.reports.map(({ cutOff }) => cutOff)).toEqual([false, false]);
});

test.each([
  ['has finished and left', 10_000, [{ kind: 'slow', peer: 1, slowness: 12, atMs: 29_600 }]],
  ['it has never caught up with', 16_000, []],
] satisfies [string, number, Fault[]][])(
  'a peer that lacks updates of one that %s has no result',
  async (_, checkpointAtMs, later) => {
    const { reports } = await restart(checkpointAtMs, 1_000, ...later);
    const lacked = Object.entries(reports[0]!.vector).filter(
      ([origin, count]) => count > (reports[1]!.vector[origin] ?? 0),
    );
    expect(lacked).not.toEqual([]);
    expect(reports[1]).toMatchObject({ complete: false, cutOff: true });
  },
);

test.each([
  ['stays dense beside a dense peer', 1, false],
  ['is compressed like its equal', 0.05, true],
])('a peer that restarts too late to train with its compression %s', async (_, other, isCompressed) => {
  const compression = { ...manifest.compression, enabled: true, density: [other, 0.05], levels: null };
  const faults: Fault[] = [
    { kind: 'crash', peer: 1, atMs: 6_000 },
    { kind: 'start', peer: 1, atMs: 53_000 },
  ];
  const init = { ...swarm, manifest: { ...manifest, compression }, faults };
  const { reports } = await runAudited({ compute, dataset, samples }, init);
  expect(reports[1]!.localSteps).toBeLessThan(3);
  expect(reports[1]!.isCompressed).toBe(isCompressed);
  expect(reports[1]!.loss).toBeLessThan(1.1 * reports[0]!.loss!);
});
