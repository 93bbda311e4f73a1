import { curvesFigure } from '../curves.ts';
import type { Figure } from '../figure.ts';
import { type FinishedRun, peerCurves, peerLegend, secondsInto } from '../finished-run.ts';
import { runTime, sentFraction } from '../quantity.ts';

/** Plots the settings chosen by each peer's bandwidth controller. Returns no figure if the settings were fixed. */
export function settingsFigures(run: FinishedRun): Figure[] {
  if (run.manifest.exchange.control === 'fixed') return [];
  const figure = curvesFigure({
    title: 'Adaptive compression over time',
    description: 'Fraction of all weights sent per local step: density divided by local steps and partitions',
    legend: peerLegend(run),
    x: runTime,
    y: sentFraction,
    curves: peerCurves(run, 'solid', ({ settings }) =>
      settings.points.map(({ atMs, localSteps, partitions, density }) => ({
        x: secondsInto(run, atMs),
        y: density / partitions / localSteps,
      })),
    ),
    yFrom: 0,
  });
  return [figure];
}
