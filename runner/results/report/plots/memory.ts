import type { Footprint } from '../../../../peer/events/events.ts';
import type { PeerMetrics } from '../../../events/run-metrics.ts';
import { curvesFigure } from '../curves.ts';
import type { Figure } from '../figure.ts';
import { historyCurve, type PlottedRun, peerCurves, peerLegend, stroke } from '../finished-run.ts';
import { bytes, runTime } from '../quantity.ts';

/** Plots each process's resident memory, and the part used by the network thread and the update log. */
export function memoryFigures(run: PlottedRun): Figure[] {
  const course = (value: (footprint: Footprint) => number | undefined) => (peer: PeerMetrics) =>
    historyCurve(run, peer, ({ footprint }) => (footprint === null ? undefined : value(footprint)));
  const heap = course(({ memory }) => memory?.heapUsedBytes);
  const buffers = course(({ memory }) => memory?.externalBytes);
  const log = course(({ logBytes }) => logBytes);
  const common = { x: runTime, y: bytes('memory'), yFrom: 0 };
  return [
    curvesFigure({
      ...common,
      title: 'Resident memory over time',
      description: 'Resident set size of each process, including all threads, as reported by its first peer',
      legend: peerLegend(run),
      curves: peerCurves(
        run,
        'solid',
        course(({ memory }) => memory?.rssBytes),
      ),
    }),
    curvesFigure({
      ...common,
      title: 'Network thread memory over time',
      description: 'Used heap and off-heap buffers of each process, and the update log of each peer',
      legend: peerLegend(run, stroke('solid', 'heap'), stroke('dashed', 'buffers'), stroke('dotted', 'update log')),
      curves: [
        ...peerCurves(run, 'solid', heap, () => null),
        ...peerCurves(run, 'dashed', buffers, () => null),
        ...peerCurves(run, 'dotted', log, () => null),
      ],
    }),
  ];
}
