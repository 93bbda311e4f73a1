import * as Plot from '@observablehq/plot';
import { type ScalingResult, TITLES } from './scaling.ts';
import { colorOf, svgOf } from './svg.ts';

/** One machine runs for up to this many times the swarm's steps, so a larger speed-up is extrapolated. */
const LARGEST_MEASURED = 8;
const TOP = 12;
/** Below this budget, a line is dashed. */
const LOW_BITS = 0.1;
const LENGTHS = ['short run', 'long run'];

/** Draws the speed-up against the number of peers, in one panel per workload and run length. */
export function manyPeersPlot(results: readonly ScalingResult[]): string {
  const points = results.flatMap(({ workload, steps, peers, bits, swarm, ddp }) => {
    const isLong = results.some((other) => other.workload === workload && other.steps < steps);
    const place = { workload: TITLES[workload], length: LENGTHS[Number(isLong)], peers };
    const isDashed = bits! < LOW_BITS;
    const ours = { ...place, system: 'Murmuration', label: `Murmuration, ${bits} bits`, speedUp: swarm, isDashed };
    return ddp === null || isDashed ? [ours] : [ours, { ...ours, system: 'DDP', label: 'DDP', speedUp: ddp }];
  });
  type Point = (typeof points)[number];
  const at = { fx: 'workload', fy: 'length', x: 'peers', y: 'speedUp', z: 'label', sort: 'peers' };
  const color = ({ system }: Point) => colorOf(system);
  const fill = (point: Point) => (point.speedUp > LARGEST_MEASURED ? '#fff' : color(point));
  const [dashed, solid] = [points.filter(({ isDashed }) => isDashed), points.filter(({ isDashed }) => !isDashed)];
  return svgOf({
    width: 900,
    height: 560,
    marginTop: 36,
    marginRight: 70,
    marginBottom: 44,
    ariaLabel: 'Speed-up against the number of peers at fixed uplinks, in short and long runs',
    x: {
      type: 'log',
      domain: [3.5, 64],
      ticks: [4, 16],
      tickFormat: String,
      labelAnchor: 'center',
      labelArrow: 'none',
    },
    y: { domain: [0, TOP], label: 'speed-up', labelArrow: 'none', grid: true },
    fx: { label: null },
    fy: { label: null, domain: LENGTHS },
    color: { type: 'identity' },
    marks: [
      Plot.rect([0], { y1: LARGEST_MEASURED, y2: TOP, fillOpacity: 0.05 }),
      Plot.text(['extrapolated'], { frameAnchor: 'top-left', dx: 4, dy: 4, fillOpacity: 0.7 }),
      Plot.line(solid, { ...at, stroke: color }),
      Plot.line(dashed, { ...at, stroke: color, strokeDasharray: '5 4' }),
      Plot.dot(points, { ...at, stroke: color, fill, r: 4 }),
      Plot.text(points, Plot.selectMaxX({ ...at, text: 'label', fill: color, textAnchor: 'start', dx: 8 })),
    ],
  });
}
