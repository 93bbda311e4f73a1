import * as Plot from '@observablehq/plot';
import { colorOf, svgOf } from '../svg.ts';
import { type Comparisons, meanBits, SYSTEM_TITLES } from './results.ts';

/** One machine runs for up to this many times the swarm's steps, so a larger speed-up is extrapolated. */
const LARGEST_MEASURED = 4;
/** The systems share their budgets, so each is shifted by this many pixels to keep the bars apart. */
const SHIFT = 6;

/** Draws each system's geometric mean and its range over the workloads, in one panel per comparison. */
export function speedUpPlot({ all, withRivals }: Comparisons): string {
  const panels = ['all IID workloads', `the ${withRivals[0]!.results.length} workloads with baselines`];
  const series = [all, withRivals].flatMap((each, index) => each.map((one) => ({ ...one, panel: panels[index]! })));
  const points = series
    .filter(({ system }) => system !== 'ddp' && system !== 'unchanged')
    .map((each) => ({ ...each, title: SYSTEM_TITLES[each.system], bits: each.limit ?? meanBits(each) }));
  const titles = [...new Set(points.map(({ title }) => title))];
  const ours = points.filter(({ system }) => system === 'swarm');
  const references = series
    .filter(({ system }) => system === 'ddp')
    .flatMap(({ panel, geometricMean }) => [
      { panel, label: 'one machine', y: 1 },
      { panel, label: 'DDP', y: geometricMean },
    ]);
  const top = 0.5 + Math.ceil(Math.max(...references.map(({ y }) => y), ...ours.map(({ highest }) => highest)));
  const colored = [...titles, 'one machine', 'DDP'];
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
    color: { domain: colored, range: colored.map(colorOf) },
    marks: [
      Plot.rect([0], { y1: LARGEST_MEASURED, y2: top, fillOpacity: 0.05 }),
      Plot.text(['extrapolated'], { frameAnchor: 'top-right', dx: -4, dy: 4, fillOpacity: 0.7 }),
      Plot.ruleY(references, { fx: 'panel', y: 'y', stroke: 'label', strokeDasharray: '5 4' }),
      Plot.text(references, { fx: 'panel', y: 'y', text: 'label', fill: 'label', frameAnchor: 'right', dy: 9 }),
      titles.map((title, index) => {
        const own = points.filter((each) => each.title === title);
        const mark = { ...at, stroke: 'title', dx: SHIFT * index };
        return [
          Plot.ruleX(own, { ...mark, y1: 'lowest', y2: 'highest', marker: 'tick' }),
          Plot.line(own, { ...mark, y: 'geometricMean', strokeWidth: 1.5 }),
          Plot.dot(own, { ...mark, y: 'geometricMean', fill: 'title', r: 4 }),
        ];
      }),
      titles.map((title, line) =>
        Plot.text([title], {
          fx: () => panels[1],
          frameAnchor: 'right',
          dx: -4,
          dy: 16 * (line - 1),
          fill: colorOf(title),
        }),
      ),
    ],
  });
}
