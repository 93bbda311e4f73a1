/** @module-tag slow */

import { readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import * as fc from 'fast-check';
import { beforeAll, expect, test } from 'vitest';
import { loadModel } from '../../api/index.ts';
import type { RunEvent } from '../../runner/events/event-sink.ts';
import { escapeHtml } from '../../runner/results/report/page.ts';
import type { Simulation } from '../../src/config/simulation.ts';
import type { ScenarioDefinition } from '../../trainer/resolver/define-scenario.ts';
import type { Summary } from '../../trainer/results/trainer-summary.ts';
import { printedLines } from '../runner/results/summary/printed-lines.ts';
import { api } from './scenario-runs.ts';
import { WarmRuns } from './warm-runs.ts';

const runs = new WarmRuns();
const RUNS = Number(process.env['PROPERTY_RUNS'] ?? 8);
const ROWS = 600;
const testPath = runs.clusters('rows/test.csv', 200).path;
const data = { ...runs.clusters('rows/train.csv', ROWS), path: dirname(testPath) };
const model = api.network([8], ({ Dense }, x) => Dense(Dense(x, { units: 32, activation: 'relu' }), { units: 8 }));
let start: string;

beforeAll(async () => {
  start = (await runs.run({ peers: 1, model, data, limits: { epochs: 1 } })).file;
});

/** A run takes between a fraction of a second and a few seconds, so faults fall before, around and long after its end. */
const time = fc.oneof(fc.integer({ min: 0, max: 400 }), fc.integer({ min: 0, max: 4000 }), fc.constant(60_000));
const span = fc.tuple(time, fc.option(time));

const drawn = fc.record(
  {
    seed: fc.nat(1000),
    peers: fc.integer({ min: 3, max: 4 }),
    strategy: fc.constantFrom('adaptive' as const, 'adaptive' as const, 'partial' as const),
    compression: fc.constantFrom<NonNullable<ScenarioDefinition['compression']>>(
      {},
      { enabled: true, density: 0.5, levels: 16 },
      { enabled: true, density: [1, 0.5], levels: [null, 16] },
      // The last replica misses every target.
      { enabled: true, density: [1, 0.6, 0.005], levels: [null, 16, 2] },
    ),
    target: fc.constantFrom(null, 0.6, 0.999),
    dirichlet: fc.constantFrom(undefined, undefined, 1),
    hasStart: fc.boolean(),
    crash: fc.option(fc.tuple(fc.nat(2), span), { freq: 2 }),
    split: fc.option(fc.tuple(fc.nat(2), span), { freq: 2 }),
    joiner: fc.option(time, { freq: 2 }),
  },
  { noNullPrototype: true },
);
type Drawn = typeof drawn extends fc.Arbitrary<infer T> ? T : never;

function faultsOf({ peers, crash, split, joiner }: Drawn): Simulation['faults'] {
  const faults: Simulation['faults'] = joiner === null ? [] : [{ kind: 'start', atMs: joiner, peer: peers }];
  if (crash !== null) {
    const [peer, [atMs, duration]] = crash;
    faults.push({ kind: 'crash', atMs, peer });
    if (duration !== null) faults.push({ kind: 'start', atMs: atMs + 1 + duration, peer });
  }
  if (split !== null) {
    const [peer, [atMs, duration]] = split;
    faults.push({ kind: 'part', atMs, peers: [peer] });
    if (duration !== null) faults.push({ kind: 'part', atMs: atMs + 1 + duration, peers: [] });
  }
  return faults;
}

async function train(drawing: Drawn): Promise<{ summary: Summary; events: RunEvent[] }> {
  const { seed, peers, strategy, compression, target, dirichlet, hasStart } = drawing;
  const events: RunEvent[] = [];
  const summary = await runs.run(
    {
      ...{ seed, peers, model, compression, ...(hasStart && { start }) },
      data: { ...data, dirichlet },
      training: { optimizer: 'adam', learningRate: 0.01, batchSize: 8 },
      exchange: { strategy },
      target: { value: target },
      limits: { samples: 4000 },
      simulation: { step: { ms: 20 }, faults: faultsOf(drawing) },
    },
    { onEvent: (event) => events.push(event) },
  );
  return { summary, events };
}

async function expectPeersAsInEvents({ peers }: Summary, events: readonly RunEvent[]): Promise<void> {
  for (const [index, peer] of peers.entries()) {
    const own = events.filter((event) => 'index' in event && event.index === index);
    const last = own.findLast(({ type }) => ['finished', 'peer-exited', 'listening'].includes(type));
    if (last?.type !== 'finished') {
      expect([index, peer.ending, peer.file]).toEqual([index, last === undefined ? null : 'lost', null]);
      continue;
    }
    expect([peer.cutOff ?? false, peer.accuracy]).toEqual([last.report.cutOff, last.report.accuracy]);
    expect(statSync(peer.file!).size).toBe(peer.replicaBytes);
    expect((await (await loadModel(peer.file)).evaluate(testPath)).loss).toBeCloseTo(peer.loss!, 3);
  }
}

test('every run ends with a summary that agrees with its events and its files', async () => {
  const property = fc.property(drawn, async (drawing) => {
    const { summary, events } = await train(drawing);
    const { peers, converged, warnings, warningMessages } = summary;
    await expectPeersAsInEvents(summary, events);

    const codes = events.flatMap((event) =>
      event.type === 'warning' || event.type === 'run-warning' ? event.code : [],
    );
    expect(warnings).toEqual([...new Set(codes)].sort());
    const injected = events.filter(({ type }) => type === 'happened').length;
    expect(warnings.includes('FAULTS_SKIPPED')).toBe(injected < faultsOf(drawing).length);

    const lines = new Map(printedLines(summary));
    const finished = peers.filter(({ ending }) => ending === 'finished');
    const majority = finished.filter(({ cutOff }) => !cutOff);
    const missing = majority.filter(({ accuracy }) => accuracy! < drawing.target!);
    for (const peer of peers.filter(({ cutOff }) => cutOff))
      expect(lines.get('cut off')).toContain(`peer ${peers.indexOf(peer)}`);
    if (majority.length > 0) expect(lines.get('model')).toContain(majority[0]!.file);
    expect(converged === null).toBe(drawing.target === null);
    if (converged) expect(missing.length).toBeLessThan(majority.length / 2);
    else for (const { replica = '' } of missing) expect(lines.get('target')).toContain(replica);

    const folder = dirname(dirname(finished[0]!.file!));
    const stored = JSON.parse(readFileSync(join(folder, 'summary.json'), 'utf8'));
    expect(stored).toMatchObject({ converged, warningMessages, finalScore: summary.finalScore });
    const page = readFileSync(join(folder, 'report.html'), 'utf8').split('facts results')[0]!;
    for (const [label, text] of printedLines(summary))
      if (label === 'warning') expect(page).toContain(escapeHtml(text));
    const shards = new Map(peers.flatMap(({ shard, shardSamples }) => (shardSamples ? [[shard, shardSamples]] : [])));
    if (shards.size === drawing.peers) expect([...shards.values()].reduce((sum, each) => sum + each)).toBe(ROWS);
  });
  const plain = {
    seed: 1,
    peers: 3,
    strategy: 'adaptive',
    compression: {},
    dirichlet: undefined,
    hasStart: false,
  } as const;
  const examples: [Drawn][] = [
    [{ ...plain, target: 0.6, crash: [2, [100, 60_000]], split: null, joiner: null }],
    [{ ...plain, target: null, crash: null, split: [0, [200, null]], joiner: null }],
  ];
  await fc.assert(property, { numRuns: RUNS, endOnFailure: true, examples });
});

test('real peers say which parts of a simulation they ignore, and each peer has its share of the data', async () => {
  const simulation = { step: { ms: 100 }, faults: [{ kind: 'crash' as const, atMs: 1, peer: 0 }] };
  const summary = await runs.run({ mode: 'real', processes: 1, model, data: { ...data, sizes: [3, 1] }, simulation });
  const lines = printedLines(summary);
  expect(lines[0]).toEqual([
    'warning',
    expect.stringMatching(/simulation.step, simulation.faults have no effect .*--mode simulated/),
  ]);
  expect(lines.slice(-2)).toEqual([
    ['data of peer 0', expect.stringMatching(/^450 samples, 75.00 % \(class\d: \d+, /)],
    ['data of peer 1', expect.stringMatching(/^150 samples, 25.00 % /)],
  ]);
});
