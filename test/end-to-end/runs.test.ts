import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { datasetPath } from '../../benchmarks/local-datasets.ts';
import { MANIFEST_VERSION } from '../../trainer/manifest.ts';
import type { Summary } from '../../trainer/results/trainer-summary.ts';
import { expectDocumentedFiles } from '../bin/documented-files.ts';
import type { Ended } from './built-murmur.ts';
import { Workplace } from './workplace.ts';

const mnist = datasetPath('mnist');
const workplace = new Workplace();

const summaryKeys = [
  ...['scenario', 'seed', 'mode', 'strategy', 'manifest', 'backend', 'target', 'converged', 'timeToTargetSeconds'],
  ...[
    'samplesToTarget',
    'samplesPerSecond',
    'finalScore',
    'finalAccuracy',
    'finalMeanAbsoluteError',
    'latentAccuracy',
    'bytes',
    'fingerprintsEqual',
  ],
  ...['vectorsEqual', 'appliedShareWhileRunning', 'relayedShare', 'peers', 'warnings', 'warningMessages'],
  ...['trainingSeconds', 'trainingSamples', 'startupSeconds', 'pausesSeconds', 'lacksEarlierLogs', 'missingLogs'],
  'stopReason',
];
const peerKeys = [
  'complete',
  'ending',
  'error',
  'loss',
  'exit',
  'shard',
  'starts',
  'updates',
  ...['peer', 'rounds', 'samples', 'accuracy', 'latentAccuracy', 'file', 'replicaBytes', 'denseBytes'],
  'computeSeconds',
  ...['codecSeconds', 'blockedSeconds', 'bytesSent', 'bytesReceived', 'sentByKind', 'memory', 'peakRssBytes'],
  ...['connections', 'feeds', 'appliedShare', 'updateAgeSeconds', 'workShare', 'limit'],
  'shardSamples',
];
const SMALL_PARAMETERS = 784 * 24 + 24 + 24 * 10 + 10;

/** Runs a scenario with `--json`. Returns the process result, the summary and the run folder. */
async function run(scenario: string, out: string, ...more: string[]) {
  const ended = await workplace.run('run', scenario, '--json', '--out', out, ...more);
  expect(ended.stdout, ended.stderr).not.toBe('');
  const [name] = await readdir(workplace.path(out));
  return { ended, summary: summaryOf(ended), folder: join(workplace.path(out), name!) };
}

function summaryOf({ stdout }: Ended): Summary {
  return JSON.parse(stdout.trimEnd().split('\n').at(-1)!);
}

describe('three real peers', () => {
  test('reach an easy target and write a complete run folder', async () => {
    const { ended, summary, folder } = await run('small.mjs', 'partial', '--backend', 'wasm');
    expect(ended.status, ended.stderr).toBe(0);
    expect(ended.stderr).toMatch(/^small: 3 peers, partial/);
    expect(ended.stderr).toMatch(/^swarm .* reached$/m);

    expect(Object.keys(summary).sort()).toEqual([...summaryKeys].sort());
    expect(Object.keys(summary.finalAccuracy!).sort()).toEqual(['max', 'median', 'min']);
    expect(Object.keys(summary.latentAccuracy!).sort()).toEqual(['max', 'median', 'min']);
    const bytesKeys = [
      'atInterfaces',
      'byKind',
      'denseEquivalent',
      'ringEquivalent',
      'sentToTarget',
      'wireRatio',
      'wireSent',
    ];
    expect(Object.keys(summary.bytes).sort()).toEqual(bytesKeys);
    expect(summary).toMatchObject({
      scenario: 'small',
      seed: 1,
      mode: 'real',
      strategy: 'partial',
      manifest: expect.stringMatching(/^[0-9a-f]{64}$/),
      backend: 'wasm',
      target: { metric: 'accuracy', value: 0.6 },
      converged: true,
      fingerprintsEqual: true,
      vectorsEqual: true,
    });
    expect(summary.samplesToTarget).toBeGreaterThan(0);
    expect(summary.samplesToTarget).toBeLessThan(30_000);
    expect(summary.finalAccuracy!.median).toBeGreaterThan(0.55);

    expect(summary.peers).toHaveLength(3);
    for (const peer of summary.peers) {
      expect(Object.keys(peer).sort()).toEqual([...peerKeys].sort());
      expect(peer).toMatchObject({ appliedShare: 1, denseBytes: 4 * SMALL_PARAMETERS });
      expect(Object.keys(peer.updateAgeSeconds!)).toEqual(['p50', 'p99']);
      expect(peer.peakRssBytes).toBeGreaterThan(peer.memory!.heapUsedBytes);
    }
    expect(new Set(summary.peers.map(({ peer }) => peer)).size).toBe(3);
    expect(new Set(summary.peers.map(({ accuracy }) => accuracy)).size).toBe(1);

    const { wireSent, sentToTarget, denseEquivalent, wireRatio, atInterfaces } = summary.bytes;
    // Every packet has a header, but most packets carry a larger payload.
    expect(atInterfaces! / wireSent).toBeGreaterThan(1.03);
    expect(atInterfaces! / wireSent).toBeLessThan(2);
    expect(wireSent).toBe(summary.peers.reduce((sum, { bytesSent }) => sum + bytesSent, 0));
    expect(sentToTarget).toBeLessThanOrEqual(wireSent);
    expect(wireRatio).toBeCloseTo(denseEquivalent! / wireSent, 9);
    expect(wireRatio).toBeGreaterThan(10);

    await expectDocumentedFiles(folder, 'real', 3);
    const read = (name: string) => readFile(join(folder, name), 'utf8');
    expect(JSON.parse(await read('summary.json'))).toEqual(summary);
    expect(JSON.parse(await read('manifest.json'))).toMatchObject({
      murmuration: MANIFEST_VERSION,
      name: 'small',
      peers: 3,
    });
    const events = (await read('events.jsonl')).trimEnd().split('\n');
    const types = events.map((line) => JSON.parse(line).type);
    expect(types.filter((type) => type === 'finished')).toHaveLength(3);
    expect(types).not.toContain('invalid-line');
    const report = await read('report.html');
    expect(report).toContain('<svg');
    expect(report).not.toMatch(/(src|href|url|@import)\s*[=("' ]+(https?:)?\/\//i);
  });

  test.each(['dense', 'all-reduce'])('also train with the %s strategy', { tags: 'slow' }, async (strategy) => {
    const { ended, summary } = await run(
      'small.mjs',
      strategy,
      '--processes=1',
      '--set',
      `exchange.strategy=${strategy}`,
    );
    expect(ended.status, ended.stderr).toBe(0);
    expect(summary).toMatchObject({ strategy, converged: true, vectorsEqual: true, fingerprintsEqual: true });
    if (strategy === 'dense') {
      expect(summary.peers.map(({ appliedShare }) => appliedShare)).toEqual([1, 1, 1]);
      // Framing, encryption and status messages add little to dense updates.
      expect(summary.bytes.wireRatio).toBeGreaterThan(0.8);
      expect(summary.bytes.wireRatio).toBeLessThanOrEqual(1);
    }
  });
});

test('six peers in two processes gossip within their feed limit, and report memory once per process', {
  tags: 'slow',
}, async () => {
  const gossip = ['--set', 'exchange.topology=gossip', '--set', 'exchange.feeds=3', '--set', 'training.batchSize=16'];
  const { ended, summary, folder } = await run('small.mjs', 'gossip', '--peers', '6', '--processes', '2', ...gossip);
  expect(ended.status, ended.stderr).toBe(0);
  expect(summary).toMatchObject({ converged: true, vectorsEqual: true, fingerprintsEqual: true });
  expect(summary.peers.map(({ appliedShare }) => appliedShare)).toEqual(Array(6).fill(1));
  for (const { feeds, connections } of summary.peers) {
    // One extra feed covers peers that no chain of neighbors reaches.
    expect(feeds).toBeLessThanOrEqual(3 + 1);
    expect(feeds).toBeGreaterThan(0);
    expect(connections).toBeGreaterThan(0);
  }
  expect(new Set(summary.peers.map(({ peer }) => peer)).size).toBe(6);
  expect(summary.peers.map(({ memory }) => memory !== null)).toEqual([true, true, false, false, false, false]);
  const events = (await readFile(join(folder, 'events.jsonl'), 'utf8'))
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));
  expect(new Set(events.filter(({ type }) => type === 'peer-started').map(({ pid }) => pid)).size).toBe(2);
  const shards = events.filter(({ type }) => type === 'ready').map(({ index, shardSamples }) => [index, shardSamples]);
  expect(shards.sort()).toEqual([0, 1, 2, 3, 4, 5].map((index) => [index, 250]));
});

test('a peer trains on the cpu backend when it is requested', { tags: 'slow' }, async () => {
  const limits = ['--set', 'target.value=0.2', '--set', 'limits.samples=6000'];
  const { ended, summary } = await run('small.mjs', 'cpu', '--backend', 'cpu', '--peers', '1', ...limits);
  expect(ended.status, ended.stderr).toBe(0);
  expect(summary).toMatchObject({ backend: 'cpu', converged: true });
});

test('quickstart prints a summary that includes the accuracy of each peer training alone', {
  tags: 'slow',
}, async () => {
  const limits = ['--set', 'target.value=0.5', '--set', 'data.train=2000', '--set', 'data.test=500'];
  const { status, stdout, stderr } = await workplace.run('run', 'quickstart', '--peers', '2', ...limits);
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  expect(stdout).not.toContain('\x1b');
  for (const line of [
    /^time to target +[\d.]+ s to 50.00 % accuracy$/m,
    /^final accuracy +[\d.]+ %$/m,
    /^samples to target +[\d,]+$/m,
    /^each peer alone +[\d.]+ %( \(median; .*\))?, trained on its own shard without exchange$/m,
    /^bytes sent +[\d.]+ \w?B by all peers \([\d.]+ \w?B to reach the target\)$/m,
    /^uncompressed +[\d.]+ \w?B with the ring all-reduce of DDP \([\d.,]+ times as much\)$/m,
    /^applied updates +equal on all peers$/m,
    /^shared weights +equal on all peers$/m,
    /^report +runs\/quickstart-.*report.html$/m,
  ]) {
    expect(stdout).toMatch(line);
  }
});

test.skipIf(!existsSync(mnist))(
  'LeNet-300-100 learns MNIST (skipped where MURMUR_DATASETS has no mnist)',
  { tags: 'datasets' },
  async () => {
    const limits = ['--set', 'target.value=0.85', '--set', 'limits.samples=20000'];
    const flags = ['--peers=2', '--processes=1', '--set', `data.path=${mnist}`];
    const { ended, summary } = await run('mnist-lenet-300-100', 'mnist', ...flags, ...limits);
    expect(ended.status, ended.stderr).toBe(0);
    expect(summary).toMatchObject({ converged: true, vectorsEqual: true, fingerprintsEqual: true });
    expect(summary.peers.map(({ denseBytes }) => denseBytes)).toEqual(Array(2).fill(4 * 266_610));
  },
);
