import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as Plot from '@observablehq/plot';
import { type Benchmark, DETAILS_PAGE } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { cacheOutput, readCachedOutput } from './commands.ts';
import { type ScalingResult, TITLES } from './scaling.ts';
import { slowLinkCommand } from './speed-up/speed-up.ts';
import { colorOf, svgOf } from './svg.ts';

/** Measures the speed-up against the number of peers whose uplinks stay the same, and draws the manual's plot. */
export const manyPeers: Benchmark = {
  name: 'many-peers',
  page: DETAILS_PAGE,
  minutes: 70,
  isOptional: true,
  async run(options) {
    const file = join(options.out, 'many.jsonl');
    const command = slowLinkCommand('scaling.py', 'many', options);
    if (command !== null) await cacheOutput(file, command);
    const results = await readCachedOutput<ScalingResult>(file);
    if (results.length === 0) return NOT_MEASURED;
    await writeFile('docs/many-peers.svg', plotOf(results.filter(({ workload }) => workload !== 'resnet')));
    return tableOf(results);
  },
};

function tableOf(results: readonly ScalingResult[]): string {
  const isSameRun = (a: ScalingResult, b: ScalingResult) => a.workload === b.workload && a.steps === b.steps;
  const rows = results
    .filter((result, index) => results.findIndex((other) => isSameRun(result, other)) === index)
    .map((first) => results.filter((other) => isSameRun(first, other)));
  return markdownTable([
    ['workload', 'steps', ...rows[0]!.map(({ peers, bits }) => `${peers} peers, ${bits} bits`)],
    ...rows.map((row) => [TITLES[row[0]!.workload], `${row[0]!.steps}`, ...row.map(({ swarm }) => swarm.toFixed(1))]),
  ]);
}

function plotOf(results: readonly ScalingResult[]): string {
  const points = results.flatMap(({ workload, steps, peers, bits, swarm, ddp }) => {
    const place = { panel: TITLES[workload], budget: `${bits} bits`, peers };
    const isLong = results.some((other) => other.workload === workload && other.steps < steps);
    const point = (system: string, label: string, speedUp: number) => ({ ...place, isLong, system, label, speedUp });
    return [
      point('Murmuration', `${steps} steps`, swarm),
      ...(ddp === null ? [] : [point('DDP', `DDP, ${steps} steps`, ddp)]),
    ];
  });
  const at = { fx: 'panel', fy: 'budget', x: 'peers', y: 'speedUp', z: 'label', sort: 'peers' };
  const color = ({ system }: { system: string }) => colorOf(system);
  const [long, short] = [points.filter(({ isLong }) => isLong), points.filter(({ isLong }) => !isLong)];
  return svgOf({
    width: 900,
    height: 560,
    marginTop: 36,
    marginRight: 70,
    marginBottom: 44,
    ariaLabel: 'Speed-up against the number of peers at fixed uplinks, in short and long runs',
    x: {
      type: 'log',
      domain: [3.5, 34],
      ticks: [4, 16],
      tickFormat: String,
      labelAnchor: 'center',
      labelArrow: 'none',
    },
    y: { zero: true, nice: true, label: 'speed-up', labelArrow: 'none', grid: true },
    fx: { label: null },
    fy: { label: null, reverse: true },
    color: { type: 'identity' },
    marks: [
      Plot.line(long, { ...at, stroke: color }),
      Plot.line(short, { ...at, stroke: color, strokeDasharray: '5 4' }),
      Plot.dot(points, { ...at, fill: color, r: 4 }),
      Plot.text(long, Plot.selectMaxX({ ...at, text: 'label', fill: color, textAnchor: 'end', dx: -8, dy: -10 })),
      Plot.text(short, Plot.selectMaxX({ ...at, text: 'label', fill: color, textAnchor: 'start', dx: 8 })),
    ],
  });
}
