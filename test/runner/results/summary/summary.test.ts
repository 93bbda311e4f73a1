import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { PeerReport } from '../../../../peer/events/events.ts';
import { appliedShare, RunMetrics } from '../../../../runner/events/run-metrics.ts';
import { spread } from '../../../../runner/results/summary/summary.ts';
import { timeLines } from '../../../../runner/results/summary/summary-lines.ts';
import type { Manifest } from '../../../../trainer/manifest.ts';
import { resolveScenario, type ScenarioDefinition } from '../../../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../../../trainer/resolver/manifest.ts';
import { summarize } from '../../../../trainer/results/trainer-summary.ts';
import { trainerWorkload } from '../../../../trainer/results/trainer-workload.ts';
import { sampleRun } from '../report/sample-run.ts';
import { printedLines } from './printed-lines.ts';

const report: PeerReport = {
  rounds: 5,
  samples: 100,
  localSteps: 20,
  accuracy: 0.9,
  latentAccuracy: 0.8,
  file: null,
  replicaBytes: 1,
  denseBytes: 2,
  computeSeconds: 3,
  codecSeconds: 4,
  evaluationSeconds: 5,
  blockedSeconds: 6,
  longestBlockSeconds: 5,
  bytesSent: 1000,
  bytesReceived: 2000,
  updateAgeSeconds: null,
  published: 8,
  applied: { a: 8, b: 8, c: 8 },
  fingerprint: 'f0',
  fingerprintHolds: true,
  vector: { 'a/1': 8, 'b/1': 8 },
  invalidMessages: 0,
  footprint: null,
};

async function swarm(strategy: 'partial' | 'none' = 'partial', target: ScenarioDefinition['target'] = { value: 0.9 }) {
  const manifest: Manifest = await manifestOf(
    resolveScenario({
      name: 'sums',
      model: 'mlp-100',
      peers: 3,
      exchange: { strategy },
      target,
      limits: { samples: 1000 },
    }),
    '/',
  );
  const metrics = new RunMetrics(manifest);
  const print = (index: number, atMs: number, event: object) =>
    metrics.add(index, { atMs, peer: 'abc'[index]!, ...event } as never);
  const finish = (index: number, more: Partial<PeerReport> = {}) =>
    print(index, 90_000, { type: 'finished', report: { ...report, ...more } });
  const start = () => {
    for (const index of [0, 1, 2]) print(index, 50_000, { type: 'started', members: 3 });
  };
  const summary = () => summarize(manifest, metrics);
  const lines = () => timeLines({ workload: trainerWorkload(manifest), summary: summary() });
  return { start, print, finish, metrics, summary, lines };
}

const progress = (swarmSamples: number, published: number, applied: object, bytesSent = 10) => ({
  type: 'progress',
  progress: { samples: swarmSamples / 3, swarmSamples, published, applied, bytesSent, updateAgeSeconds: null },
});

test("an unknown event type changes only the peer's name", async () => {
  const { print, metrics, summary } = await swarm();
  const before = JSON.stringify(summary());
  print(0, 60_000, { type: 'from-the-future', anything: 1 });
  expect(JSON.stringify(summary())).toBe(before.replace('"peer":null', '"peer":"a"'));
  expect(metrics.peers[0]!.name).toBe('a');
});

describe('the summary', () => {
  test('has null values before any event', async () => {
    const { summary } = await swarm();
    expect(summary()).toMatchObject({
      converged: false,
      backend: null,
      timeToTargetSeconds: null,
      samplesToTarget: null,
      samplesPerSecond: null,
      finalAccuracy: null,
      bytes: {
        sentToTarget: null,
        wireSent: 0,
        atInterfaces: null,
        denseEquivalent: null,
        ringEquivalent: null,
        wireRatio: null,
        byKind: null,
      },
      fingerprintsEqual: null,
      vectorsEqual: null,
      appliedShareWhileRunning: null,
    });
  });

  test('times the target by when more than half of the peers reached it', async () => {
    const { start, print, finish, summary } = await swarm();
    start();
    print(2, 60_000, { type: 'converged', swarmSamples: 500, bytesSent: 100 });
    expect(summary().converged).toBe(false);
    print(0, 61_500, { type: 'converged', swarmSamples: 520, bytesSent: 110 });
    expect(summary()).toMatchObject({ converged: true, timeToTargetSeconds: 11.5, samplesToTarget: 520 });
    print(1, 64_000, { type: 'converged', swarmSamples: 540, bytesSent: 120 });
    for (const index of [0, 1, 2]) finish(index);
    expect(summary()).toMatchObject({ timeToTargetSeconds: 11.5, samplesToTarget: 520, bytes: { sentToTarget: 330 } });
  });

  test('does not wait for the votes of peers that have left', async () => {
    const { start, print, summary } = await swarm();
    start();
    for (const member of ['b', 'c']) print(0, 55_000, { type: 'member', member, state: 'left' });
    print(0, 60_000, { type: 'converged', swarmSamples: 500, bytesSent: 100 });
    expect(summary()).toMatchObject({ converged: true, timeToTargetSeconds: 10 });
  });

  test('uses the latest byte count of a peer that never reached the target', async () => {
    const { start, print, summary } = await swarm();
    start();
    print(0, 60_000, { type: 'converged', swarmSamples: 500, bytesSent: 100 });
    print(1, 60_000, { type: 'converged', swarmSamples: 500, bytesSent: 100 });
    print(2, 61_000, progress(500, 0, {}, 77));
    expect(summary().bytes).toMatchObject({ sentToTarget: 277, wireSent: 77 });
  });

  test('compares the bytes sent with a float32 all-to-all exchange of the same steps', async () => {
    const { print, finish, summary } = await swarm();
    for (const index of [0, 1, 2]) {
      print(index, 51_000, {
        type: 'ready',
        shard: null,
        backend: 'wasm',
        parameters: 500,
        shardSamples: 9,
        testSamples: null,
      });
      finish(index, { localSteps: 10 * (index + 1) });
    }
    const denseEquivalent = (10 + 20 + 30) * 500 * 4 * 2;
    expect(summary().bytes).toMatchObject({ wireSent: 3000, denseEquivalent, wireRatio: denseEquivalent / 3000 });
    // In a ring of three, each peer sends 4/3 of a gradient per step.
    expect(summary().bytes.ringEquivalent).toBe(((10 + 20 + 30) * 500 * 4 * 4) / 3);
    expect(summary().backend).toBe('wasm');
  });

  test('excludes loading and shutdown from the throughput', async () => {
    const { print, finish, summary } = await swarm();
    for (const index of [0, 1, 2]) {
      print(index, 60_000 + index, { type: 'started', members: 3 });
      print(index, 64_000 + index, progress(300, 1, {}));
      print(index, 69_998 + index, { type: 'finishing', reason: 'samples' });
      print(index, 75_000, progress(300, 1, {}));
      finish(index);
    }
    expect(summary().samplesPerSecond).toBe(30);
  });

  test('compares version vectors, and fingerprints among equal vectors', async () => {
    const cases: [Partial<PeerReport>, object][] = [
      [{}, { vectorsEqual: true, fingerprintsEqual: true }],
      [{ vector: { 'b/1': 8, 'a/1': 8 } }, { vectorsEqual: true }],
      [
        { vector: { 'a/1': 8, 'b/1': 7 }, fingerprint: 'f1' },
        { vectorsEqual: false, fingerprintsEqual: true },
      ],
      [
        { vector: { 'a/1': 7, 'b/1': 9 }, fingerprint: 'f1' },
        { vectorsEqual: false, fingerprintsEqual: true },
      ],
      [{ fingerprint: 'f1' }, { fingerprintsEqual: false }],
      [{ fingerprintHolds: false }, { fingerprintsEqual: false }],
    ];
    for (const [odd, expected] of cases) {
      const { finish, summary } = await swarm();
      finish(0);
      expect(summary()).toMatchObject({ vectorsEqual: null, fingerprintsEqual: null });
      finish(1);
      finish(2, odd);
      expect(summary()).toMatchObject(expected);
    }
    const { finish, summary } = await swarm('none');
    for (const index of [0, 1, 2]) finish(index);
    expect(summary()).toMatchObject({ vectorsEqual: null, fingerprintsEqual: null });
  });

  test('names a lost peer and how it ended, and compares the others', async () => {
    const { print, finish, metrics, summary } = await swarm();
    print(1, 55_000, { type: 'listening', manifest: null, shard: 1, addresses: [] });
    print(1, 60_000, progress(500, 1, {}));
    metrics.exited(1, { code: null, signal: 'SIGKILL' });
    for (const index of [0, 2]) {
      finish(index);
      metrics.exited(index, { code: 0, signal: null });
    }
    expect(summary()).toMatchObject({ vectorsEqual: true, fingerprintsEqual: true });
    expect(summary().peers.map(({ ending, exit }) => [ending, exit])).toEqual([
      ['finished', { code: 0, signal: null }],
      ['lost', { code: null, signal: 'SIGKILL' }],
      ['finished', { code: 0, signal: null }],
    ]);
    const lines = Object.fromEntries(printedLines(summary()));
    expect(lines).toMatchObject({
      lost: 'peer 1 killed by SIGKILL',
      'applied updates': 'equal on the 2 that stayed to the end',
    });
  });

  test('does not count a restarted peer as lost', async () => {
    const { print, metrics, summary } = await swarm();
    metrics.exited(1, { code: 1, signal: null });
    expect(summary().peers[1]!.ending).toBe('lost');
    print(1, 60_000, { type: 'listening', manifest: null, shard: 1, addresses: [] });
    expect(summary().peers[1]!.ending).toBeNull();
  });

  test('lists a peer that left early without reporting a mismatch', async () => {
    const { print, finish, summary } = await swarm();
    print(0, 55_000, { type: 'listening', manifest: null, shard: 0, addresses: [] });
    finish(0, { vector: { 'a/1': 3, 'b/1': 2 }, fingerprint: 'f1', accuracy: 0.3 });
    print(1, 80_000, { type: 'member', member: 'a', state: 'left' });
    finish(1);
    finish(2);
    expect(summary()).toMatchObject({ vectorsEqual: true, fingerprintsEqual: true, finalAccuracy: { min: 0.9 } });
    expect(Object.fromEntries(printedLines(summary()))).toMatchObject({
      'left early': 'peer 0 with 5 of 16 updates',
      'applied updates': 'equal on the 2 that stayed to the end',
      'shared weights': 'equal on the 2 that stayed to the end',
    });
    // The peer that left has an update that the others lack.
    finish(0, { vector: { 'a/1': 9 }, fingerprint: 'f1' });
    expect(summary()).toMatchObject({ vectorsEqual: false, fingerprintsEqual: true });
  });

  test('counts a peer that left after the others stopped training as finished', async () => {
    const { print, finish, summary } = await swarm();
    print(1, 80_000, { type: 'finishing', reason: 'target' });
    print(1, 80_100, { type: 'member', member: 'a', state: 'left' });
    finish(0, { vector: { 'a/1': 3 } });
    finish(1);
    finish(2);
    expect(summary().vectorsEqual).toBe(false);
    expect(Object.fromEntries(printedLines(summary()))).toMatchObject({
      'applied updates': 'DIFFERENT between peers',
      'shared weights': 'equal on peers that applied the same updates',
    });
  });

  test('reports traffic by category and memory, with swarm totals only if every peer reported', async () => {
    const kinds = { credit: 10, replica: 0, status: 20, hello: 5, upkeep: 5, transport: 60 };
    const footprint = (rssBytes: number) => ({
      sentByKind: { updates: 900, ...kinds },
      publishedBytes: 300,
      publishedPayloadBytes: 200,
      logBytes: 7,
      connections: rssBytes / 10,
      feeds: 2,
      memory: { rssBytes, heapUsedBytes: 2, externalBytes: 3 },
    });
    const { print, finish, summary } = await swarm();
    print(0, 60_000, {
      ...progress(500, 1, {}),
      progress: { ...progress(500, 1, {}).progress, footprint: footprint(90) },
    });
    expect(summary().peers[0]).toMatchObject({ sentByKind: { entries: 600, heads: 300, ...kinds }, peakRssBytes: 90 });
    expect(summary().bytes.byKind).toBeNull();
    for (const index of [0, 1, 2]) finish(index, { footprint: footprint(70) });
    expect(summary().peers[0]).toMatchObject({ memory: { rssBytes: 70 }, peakRssBytes: 90 });
    expect(summary().peers[0]).toMatchObject({ connections: 9, feeds: 2 });
    expect(summary().peers[1]).toMatchObject({ connections: 7 });
    expect(summary().bytes.byKind).toMatchObject({ entries: 1800, heads: 900, transport: 180 });
  });

  test("reports final scores in the target's metric, and an accuracy only if the task has one", async () => {
    const { finish, summary } = await swarm('partial', { metric: 'error', value: 20 });
    for (const index of [0, 1, 2]) {
      finish(index, { accuracy: null, latentAccuracy: null, loss: 0.5, error: 10 * (index + 1) });
    }
    expect(summary()).toMatchObject({
      finalScore: { median: 20, min: 10, max: 30 },
      finalAccuracy: null,
      latentAccuracy: null,
    });
    expect(summary().peers[2]).toMatchObject({ accuracy: null, loss: 0.5, error: 30 });
    expect(printedLines(summary()).slice(0, 2)).toEqual([
      ['final error', '20.0 (median; 10.0 to 30.0)'],
      ['target', 'error 20.0 not reached'],
    ]);
    const classifiers = await swarm();
    classifiers.finish(0);
    expect(classifiers.summary()).toMatchObject({ finalScore: { median: 0.9 }, finalAccuracy: { median: 0.9 } });
  });

  test("reports the fraction of other peers' updates that each peer applied", async () => {
    const { finish, summary } = await swarm();
    finish(0, { published: 10, applied: { b: 20, c: 15 } });
    finish(1, { published: 20, applied: { a: 10, c: 30 } });
    finish(2, { published: 30, applied: { a: 5 } });
    expect(summary().peers.map((peer) => peer.appliedShare)).toEqual([35 / 50, 1, 5 / 30]);
  });

  test('tracks the lowest applied fraction after the first 5% of the samples', async () => {
    const { print, summary } = await swarm();
    print(0, 60_000, progress(10, 10, {}));
    print(1, 60_100, progress(49, 10, {}));
    expect(summary().appliedShareWhileRunning).toBeNull();
    print(2, 60_200, progress(50, 10, { a: 9, b: 10 }));
    expect(summary().appliedShareWhileRunning).toBe(19 / 20);
    // b last reported 10 published updates, so 12 applied updates are capped at 10.
    print(0, 60_300, progress(60, 20, { b: 12, c: 10 }));
    expect(summary().appliedShareWhileRunning).toBe(19 / 20);
    print(1, 60_400, progress(70, 20, { a: 14, c: 10 }));
    expect(summary().appliedShareWhileRunning).toBe(24 / 30);
  });
});

test('the median of an even number is the mean of the middle two', () => {
  expect(spread([4, 1, 3, 2])).toEqual({ median: 2.5, min: 1, max: 4 });
  expect(spread([3, 1, 2])).toEqual({ median: 2, min: 1, max: 3 });
  expect(spread([])).toBeNull();
});

test('the applied fraction is null if nothing was published', () => {
  expect(appliedShare('a', {}, [{ name: 'a', published: 5 }])).toBeNull();
});

test('a regression reports its mean absolute error in the units of the target column', async () => {
  const { manifest, metrics } = await sampleRun(4, { metric: 'loss', value: 0.5 });
  for (const peer of metrics.peers) peer.report = { ...peer.report!, error: 43.21 };
  expect(summarize(manifest, metrics).finalMeanAbsoluteError).toBeNull();
  const summary = summarize({ ...manifest, task: { name: 'regression' } }, metrics);
  expect(summary.finalMeanAbsoluteError).toEqual({ median: 43.21, min: 43.21, max: 43.21 });
  expect(printedLines(summary)).toContainEqual(['mean absolute error', '43.2 in the units of the target column']);
});

test('the final lines start with the score, the time, the bytes and the output files', async () => {
  const { summary } = await sampleRun();
  const peers = summary.peers.map((peer, index) => ({
    ...peer,
    ending: index === 0 ? ('left' as const) : peer.ending,
    file: `/elsewhere/${index}.mur`,
    replicaBytes: 2000,
  }));
  const lines = printedLines({ ...summary, peers }, { modelFolder: 'models' });
  const labels = lines.slice(0, 9).map(([label]) => label);
  expect(labels).toEqual([
    'final accuracy',
    'time to target',
    'training time',
    'ended',
    'startup',
    'bytes sent',
    'backend',
    'model',
    'report',
  ]);
  // Peer 0 left early, so the model of a peer that finished is shown.
  expect(lines).toContainEqual(['model', `${join('models', '1.mur')} (2 kB)`]);
  expect(printedLines({ ...summary, peers })).toContainEqual(['model', '/elsewhere/1.mur (2 kB)']);
  const unsaved = peers.map((peer) => ({ ...peer, file: null }));
  expect(Object.fromEntries(printedLines({ ...summary, peers: unsaved }))).not.toHaveProperty('model');
});

test('a simulated peer that stops because it diverged is lost', async () => {
  const { manifest, metrics, startedAtMs } = await sampleRun();
  metrics.peers[1]!.report = null;
  metrics.peers[1]!.exit = null;
  metrics.add(1, { type: 'warning', atMs: startedAtMs, peer: 'peer-1', code: 'TRAINING_DIVERGED', message: 'stopped' });
  expect(summarize(manifest, metrics).peers[1]!.ending).toBe('lost');
});

test.each([
  [['target', 'seconds'], 'target', 'at the target'],
  [['asked', 'seconds', 'samples'], 'samples', 'after all 1,000 samples'],
  [['seconds', 'asked'], 'seconds', 'at the time limit, after only 300 of 1,000 samples; raise or remove'],
  [['asked'], 'asked', 'on request, after only 300 of 1,000 samples'],
])('a run whose peers stop for %j has ended for %s', async (reasons, stopReason, text) => {
  const { start, print, finish, summary, lines } = await swarm();
  start();
  expect(summary().stopReason).toBeNull();
  for (const [index, reason] of reasons.entries()) print(index, 80_000, { type: 'finishing', reason });
  for (const index of [0, 1, 2]) finish(index);
  expect(summary().stopReason).toBe(stopReason);
  expect(lines()).toContainEqual(['ended', expect.stringContaining(text)]);
});
