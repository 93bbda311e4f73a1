import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as Plot from '@observablehq/plot';
import { run } from '../api/index.ts';
import type { StrategyName } from '../peer/strategies.ts';
import { formatBytes, formatSeconds } from '../src/support/format.ts';
import type { Benchmark, BenchmarkOptions } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { COLORS, svgOf } from './svg.ts';

const BATCH_SIZE = 32;
const STEP_MS = 50;
const MBITS = 20;

interface Settings {
  readonly learningRate?: number;
  readonly batchSize?: number;
  readonly partitions?: number;
}

interface System {
  readonly title: string;
  readonly strategy: StrategyName;
  readonly candidates: readonly Settings[];
}

/** The time from the first step to the target, which is null if it was missed. */
interface Trial {
  readonly seconds: number | null;
  readonly bytes: number;
}

const atRates = (rates: readonly number[], settings: Settings = {}) =>
  rates.map((learningRate) => ({ learningRate, ...settings }));

/** The synchronous systems spend most of their time on the link, so they get larger batches. */
const SYNCHRONOUS = [...atRates([0.2, 0.4], { batchSize: 128 }), ...atRates([0.2, 0.4], { batchSize: 256 })];

const SYSTEMS: readonly System[] = [
  { title: 'Murmuration', strategy: 'adaptive', candidates: [{}] },
  { title: 'one machine', strategy: 'none', candidates: atRates([0.0125, 0.025, 0.05]) },
  {
    title: 'Ako',
    strategy: 'ako',
    candidates: [
      ...atRates([0.025, 0.05], { partitions: 32 }),
      ...atRates([0.025, 0.05], { partitions: 8 }),
      ...atRates([0.05], { partitions: 4 }),
    ],
  },
  { title: 'all-reduce', strategy: 'all-reduce', candidates: SYNCHRONOUS },
  { title: 'parameter server', strategy: 'parameter-server', candidates: SYNCHRONOUS },
];

/** Simulates the README's scenario with the default exchange, and with the best of a few settings for each baseline. */
export const timeToTarget: Benchmark = {
  name: 'time-to-target',
  minutes: 8,
  isOptional: true,
  async run(options) {
    const results = [];
    for (const system of SYSTEMS) {
      const reached = [];
      for (const settings of system.candidates) {
        const trial = await trialOf(system, settings, options);
        if (trial === null) return NOT_MEASURED;
        if (trial.seconds !== null) reached.push({ ...trial, seconds: trial.seconds, title: system.title, settings });
      }
      if (reached.length === 0) throw new Error(`${system.title} never reached the target`);
      results.push(reached.reduce((best, each) => (each.seconds < best.seconds ? each : best)));
    }
    await writeFile('docs/time-to-target.svg', plotOf(results));
    const rows = results.map(({ title, settings, seconds, bytes }) => [
      title,
      labelOf(settings),
      `${seconds.toFixed(0)} s`,
      formatBytes(bytes),
    ]);
    return markdownTable([['system', 'settings', 'time', 'sent'], ...rows]);
  },
};

function labelOf(settings: Settings): string {
  return (
    Object.entries(settings)
      .map((entry) => entry.join('='))
      .join(', ') || 'defaults'
  );
}

/** Returns null if the run is not cached and must not be made. */
async function trialOf(
  { strategy }: System,
  settings: Settings,
  { datasets, out, cachedOnly }: BenchmarkOptions,
): Promise<Trial | null> {
  const file = join(out, `${[strategy, ...Object.values(settings)].join('-')}.json`);
  if (existsSync(file)) return JSON.parse(await readFile(file, 'utf8'));
  if (cachedOnly) return null;
  const { learningRate, batchSize = BATCH_SIZE, partitions } = settings;
  const firstMs = new Map<string, number>();
  const summary = await run(
    {
      name: 'mnist',
      mode: 'simulated',
      backend: 'native',
      peers: strategy === 'none' ? 1 : 4,
      model: 'lenet-300-100',
      data: { kind: 'mnist', path: datasets.mnist ?? null },
      training: { batchSize, learningRate },
      exchange: { strategy, partitions },
      target: { value: 0.97 },
      limits: { samples: 180_000 },
      simulation: {
        links: { uplinkMbits: MBITS, downlinkMbits: MBITS, latencyMs: 10 },
        step: { ms: (STEP_MS * batchSize) / BATCH_SIZE },
      },
    },
    { out, onEvent: ({ type, atMs }) => firstMs.set(type, firstMs.get(type) ?? atMs) },
  );
  const seconds = firstMs.has('converged') ? (firstMs.get('converged')! - firstMs.get('started')!) / 1000 : null;
  const trial = { seconds, bytes: summary.bytes.wireSent };
  console.log(`${strategy}, ${labelOf(settings)}: ${seconds === null ? 'missed' : formatSeconds(seconds)}`);
  await writeFile(file, `${JSON.stringify(trial)}\n`);
  return trial;
}

function plotOf(results: readonly { readonly title: string; readonly seconds: number }[]): string {
  const at = { x: 'seconds', y: 'title' };
  return svgOf({
    width: 760,
    height: 210,
    marginLeft: 130,
    marginRight: 60,
    marginBottom: 44,
    ariaLabel: 'Time to target',
    x: { label: 'seconds to 97% accuracy', labelAnchor: 'center', labelArrow: 'none' },
    y: { label: null, tickSize: 0 },
    marks: [
      Plot.barX(results, { ...at, fill: (_, index) => COLORS.at(index === 0 ? 0 : -1), sort: { y: 'x' } }),
      Plot.text(results, { ...at, text: ({ seconds }) => `${seconds.toFixed(0)} s`, textAnchor: 'start', dx: 6 }),
    ],
  });
}
