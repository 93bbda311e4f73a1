import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { PeerEvent, PeerReport, Progress } from '../../peer/events/events.ts';
import type { EventSink, RunEvent, RunnerEvent } from '../../runner/events/event-sink.ts';
import { RunMetrics } from '../../runner/events/run-metrics.ts';
import { ThinnedSink } from '../../runner/events/thinned-sink.ts';
import { RunFolder } from '../../runner/local/run-folder.ts';
import { EventFeed } from '../../runner/results/sinks/event-feed.ts';
import { LiveView } from '../../runner/results/sinks/live-view.ts';
import { jsonLines, peerLines } from '../../runner/results/sinks/peer-lines.ts';
import { PrometheusMetrics } from '../../runner/results/sinks/prometheus.ts';
import { eventsFile, runSinks } from '../../runner/results/sinks/sinks.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { trainerWorkload } from '../../trainer/results/trainer-workload.ts';
import { testManifest } from '../support/manifest.ts';

const manifest = testManifest({ peers: 2 });

type Body<E> = E extends unknown ? Omit<E, 'atMs' | 'peer' | 'type'> : never;
type Bodies<E extends { readonly type: string }> = { [T in E['type']]: Body<Extract<E, { readonly type: T }>> };

const totals = { samples: 64, accuracy: 0.9, latentAccuracy: 0.9, bytesSent: 1000, bytesReceived: 900 };
const common = { ...totals, updateAgeSeconds: null, published: 8, applied: { other: 8 }, footprint: null };
const progress: Progress = {
  ...common,
  round: 2,
  swarmSamples: 128,
  samplesPerSecond: 100,
  loss: 0.3,
  members: 2,
  lookahead: '2',
  clockLeadsMs: null,
};
const report: PeerReport = {
  ...common,
  rounds: 2,
  localSteps: 8,
  file: null,
  replicaBytes: 400,
  denseBytes: 400,
  computeSeconds: 1,
  codecSeconds: 1,
  evaluationSeconds: 1,
  blockedSeconds: 0,
  longestBlockSeconds: 0,
  fingerprint: 'f0',
  fingerprintHolds: true,
  vector: { 'self/1': 8 },
  invalidMessages: 0,
};

/** One event of each type, in the order that a peer emits them. */
const ofPeers: Bodies<PeerEvent> = {
  listening: { manifest: null, shard: 0, addresses: ['/ip4/127.0.0.1/tcp/4000'] },
  member: { member: 'other', state: 'joined', shard: 1, address: null },
  result: { values: { loss: 0.5 }, fileBytes: 1000 },
  restored: { rounds: 1, samples: 32, tookSeconds: 0.1 },
  ready: { shard: 0, backend: 'cpu', parameters: 100, shardSamples: 32, testSamples: 16 },
  waiting: { members: 1, planned: 2, shards: [1], waitedSeconds: 1, patienceSeconds: 9 },
  transfer: { direction: 'download', content: 'start', member: 'b', shard: 0, bytes: 1, totalBytes: 9, secondsLeft: 8 },
  transferring: { source: 'other', bytes: 400 },
  forwarding: { forwarder: 'other' },
  adopted: { source: 'other', bytes: 400, seconds: 0.1, putBack: 0, lost: 0, othersGivenUp: 0 },
  started: { members: 2 },
  progress: { progress },
  tuned: {
    ...{ localSteps: 4, partitions: 4, density: 0.01, reason: 'egress', allowedBytesPerSecond: 1 },
    ...{ sentBytesPerSecond: 1, ageSeconds: 1, residueShare: 0.5 },
  },
  evaluation: {
    swarmSamples: 128,
    accuracy: 0.9,
    latentAccuracy: null,
    whole: true,
    tookSeconds: 0.1,
    bytesSent: 1000,
  },
  checkpointed: { rounds: 2, bytes: 400, heldSeconds: 0.1 },
  warning: { code: 'PEER_LATE', message: 'shard 1 is late' },
  compressing: { swarmSamples: 64 },
  converged: { swarmSamples: 128, bytesSent: 1000 },
  logged: { step: 1, swarmSamples: 2, bytesSent: 3, values: { loss: 0.5 } },
  finishing: { reason: 'target' },
  finished: { report },
};
const ofRunner: Bodies<RunnerEvent> = {
  'run-started': { manifest: 'ab' },
  'peer-started': { index: 0, pid: 1 },
  'invalid-line': { index: 0 },
  happened: { happening: { kind: 'crash', peer: 1 } },
  'run-warning': { code: 'SETTINGS_IGNORED', message: 'real peers ignore simulation.faults' },
  'peer-exited': { index: 0, code: 0, signal: null },
  'run-ended': { ending: 'finished' },
};
const told = (peer: string, bodies: object, more: object = {}) =>
  Object.entries(bodies).map(([type, body], atMs) => ({ ...more, atMs, peer, type, ...body }) as RunEvent);
const events = [...told('runner', ofRunner), ...told('self', ofPeers, { index: 0 }), ...told('self', ofPeers)];

const ignore = () => {};
const liveView = () =>
  new LiveView({ write: ignore }, systemClock, {
    workload: trainerWorkload(manifest),
    metrics: new RunMetrics(manifest),
    time: systemClock,
  });
const sinks: Record<string, (folder: RunFolder) => EventSink> = {
  'JSON lines': () => jsonLines(ignore),
  'lines on the terminal': () => peerLines(ignore, 'accuracy'),
  'events.jsonl': eventsFile,
  metrics: () => new RunMetrics(manifest),
  'metrics for Prometheus': () => new PrometheusMetrics(),
  'events over HTTP': () => new EventFeed(manifest),
  'the live view': liveView,
  'a thinned log': () => new ThinnedSink(jsonLines(ignore)),
};

async function inRunFolder(action: (folder: RunFolder) => Promise<void>): Promise<void> {
  const parent = await mkdtemp(join(tmpdir(), 'murmur-sinks-'));
  try {
    await action(await RunFolder.create(parent, 'run'));
  } finally {
    await rm(parent, { recursive: true });
  }
}

describe.each(Object.entries(sinks))('%s', (_name, create) => {
  test('accept every peer and runner event without modifying it, and close', () =>
    inRunFolder(async (folder) => {
      const sink = create(folder);
      const before = structuredClone(events);
      for (const event of events) sink.event(event);
      await sink.end();
      expect(events).toEqual(before);
    }));

  test('close without having received an event', () => inRunFolder(async (folder) => create(folder).end()));
});

test('all sinks of a run receive its events, which are in the run folder after closing', () =>
  inRunFolder(async (folder) => {
    const metrics = new RunMetrics(manifest);
    const all = runSinks({ folder, metrics, view: liveView() });
    for (const event of events) all.event(event);
    await all.end();
    const lines = (await readFile(folder.file('events.jsonl'), 'utf8')).trimEnd().split('\n');
    expect(lines.map((line) => JSON.parse(line))).toEqual(events);
    expect(metrics.peers[0]).toMatchObject({ name: 'self', report: { rounds: 2 } });
  }));
