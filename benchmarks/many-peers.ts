import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as Plot from '@observablehq/plot';
import { type Benchmark, DETAILS_PAGE } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { cacheOutput, readCachedOutput } from './commands.ts';
import { type ScalingResult, TITLES } from './scaling.ts';
import { slowLinkCommand } from './speed-up/speed-up.ts';
import { COLORS, svgOf } from './svg.ts';

/** Measures the speed-up against the number of peers whose uplinks stay the same, and draws the manual's plot. */
export const manyPeers: Benchmark = {
  name: 'many-peers',
  page: DETAILS_PAGE,
  minutes: 45,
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
  const workloads = [...new Set(results.map(({ workload }) => workload))];
  const columns = workloads.map((name) => results.filter(({ workload }) => workload === name));
  return markdownTable([
    ['peers', 'bits for all receivers', ...workloads.map((name) => TITLES[name])],
    ...columns[0]!.map(({ peers, bits }, row) => [
      `${peers}`,
      `${bits}`,
      ...columns.map((each) => each[row]!.swarm.toFixed(1)),
    ]),
  ]);
}

function plotOf(results: readonly ScalingResult[]): string {
  const points = results.flatMap(({ workload, peers, bits, swarm, ddp }) => [
    { panel: TITLES[workload], peers, system: `${bits} bits`, speedUp: swarm },
    ...(ddp === null ? [] : [{ panel: TITLES[workload], peers, system: 'DDP', speedUp: ddp }]),
  ]);
  const at = { fx: 'panel', x: 'peers', y: 'speedUp', z: 'system', sort: 'peers' };
  return svgOf({
    width: 900,
    height: 320,
    marginTop: 36,
    marginBottom: 44,
    ariaLabel: 'Speed-up against the number of peers at fixed uplinks',
    x: {
      type: 'log',
      domain: [3.5, 28],
      ticks: [4, 8, 16],
      tickFormat: String,
      labelAnchor: 'center',
      labelArrow: 'none',
    },
    y: { zero: true, nice: true, label: 'speed-up', labelArrow: 'none', grid: true },
    fx: { label: null },
    color: { range: COLORS },
    marks: [
      Plot.line(points, { ...at, stroke: 'system' }),
      Plot.dot(points, { ...at, fill: 'system', r: 4 }),
      Plot.text(points, Plot.selectMaxX({ ...at, text: 'system', fill: 'system', textAnchor: 'start', dx: 8 })),
    ],
  });
}
