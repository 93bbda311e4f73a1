import * as Plot from '@observablehq/plot';
import { COLORS, svgOf } from '../svg.ts';
import { type Comparisons, meanBits, SYSTEM_TITLES } from './results.ts';

/**
 * Draws the geometric mean of each system, and the swarm's range over the workloads, in one panel per comparison.
 */
export function speedUpPlot({ all, withRivals }: Comparisons): string {
  const panels = ['all IID workloads', `the ${withRivals[0]!.results.length} workloads with rivals`];
  const series = [all, withRivals].flatMap((each, index) => each.map((one) => ({ ...one, panel: panels[index]! })));
  const points = series
    .filter(({ system }) => system !== 'ddp' && system !== 'unchanged')
    .map((each) => ({ ...each, title: SYSTEM_TITLES[each.system], bits: each.limit ?? meanBits(each, 'bits') }));
  const titles = [...new Set(points.map(({ title }) => title))];
  const ours = points.filter(({ system }) => system === 'swarm');
  const references = series
    .filter(({ system }) => system === 'ddp')
    .flatMap(({ panel, geometricMean }) => [
      { panel, label: 'one machine', y: 1 },
      { panel, label: 'DDP', y: geometricMean },
    ]);
  const top = 1 + Math.ceil(Math.max(...references.map(({ y }) => y), ...ours.map(({ highest }) => highest)));
  const at = { fx: 'panel', x: 'bits' };
  return svgOf({
    width: 900,
    height: 340,
    marginTop: 36,
    marginRight: 24,
    marginBottom: 44,
    marginLeft: 52,
    ariaLabel: 'Speed-up against bits per parameter and step',
    x: {
      type: 'log',
      domain: [0.01, 1.3],
      ticks: [0.01, 0.03, 0.1, 0.3, 1],
      tickFormat: String,
      label: 'bits that a peer uploads per parameter and step',
      labelAnchor: 'center',
      labelArrow: 'none',
    },
    y: {
      domain: [0, top],
      label: 'speed-up',
      labelArrow: 'none',
      grid: true,
      ticks: 4,
    },
    fx: { domain: panels, label: null },
    color: { domain: titles, range: COLORS },
    marks: [
      Plot.areaY(ours, { ...at, y1: 'lowest', y2: 'highest', fill: 'title', fillOpacity: 0.15 }),
      Plot.ruleY(references, { fx: 'panel', y: 'y', strokeDasharray: '5 4', strokeOpacity: 0.7 }),
      Plot.text(references, { fx: 'panel', y: 'y', text: 'label', frameAnchor: 'right', dy: -9 }),
      Plot.line(points, { ...at, y: 'geometricMean', stroke: 'title', strokeWidth: 1.5 }),
      Plot.dot(points, { ...at, y: 'geometricMean', fill: 'title', r: 5 }),
      titles.map((title, line) =>
        Plot.text([title], { fx: () => panels[1], frameAnchor: 'top-left', dx: 8, dy: 16 * line, fill: COLORS[line]! }),
      ),
    ],
  });
}
