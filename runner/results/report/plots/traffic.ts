import * as Plot from '@observablehq/plot';
import { formatBytes } from '../../../../src/support/format.ts';
import { addWireBytes, type WireBytes, type WireKind, wireBytes, wireKinds } from '../../summary/wire-bytes.ts';
import { wireColors } from '../colors.ts';
import { curvesFigure } from '../curves.ts';
import type { Figure, LegendItem } from '../figure.ts';
import {
  historyCurve,
  MAX_SHOWN_PEERS,
  type PlottedRun,
  peerCurves,
  peerLabel,
  peerLegend,
  secondsInto,
  stroke,
  swarmCurve,
} from '../finished-run.ts';
import { overPeers, sum } from '../over-peers.ts';
import { bytes, runTime } from '../quantity.ts';

const kinds = Object.keys(wireKinds) as WireKind[];
const none = addWireBytes([]);
const total = (sent: WireBytes) => sum(kinds.map((kind) => sent[kind]));

/** Plots the bytes sent by peer, over time and by category. */
export function trafficFigures(run: PlottedRun): Figure[] {
  return [sentByPeer(run), swarmByKind(run), peersByKind(run)];
}

function sentByPeer(run: PlottedRun): Figure {
  const { metrics, summary } = run;
  const sent = metrics.peers.map((peer) => historyCurve(run, peer, ({ bytesSent }) => bytesSent));
  return curvesFigure({
    title: 'Bytes sent over time',
    description: 'Cumulative bytes written to sockets by each peer and by the swarm',
    legend: peerLegend(run, stroke('solid', 'all peers')),
    x: runTime,
    y: bytes('bytes sent'),
    curves: [
      ...peerCurves(run, 'solid', ({ index }) => sent[index]!),
      swarmCurve('all', 'solid', overPeers(sent, sum)),
    ],
    yFrom: 0,
    reachedAt: summary.timeToTargetSeconds,
  });
}

/** The bytes of one category at one time or for one peer. */
interface Part {
  readonly at: number | string;
  readonly kind: WireKind;
  readonly bytes: number;
}

function swarmByKind(run: PlottedRun): Figure {
  const courses = run.metrics.peers.map(({ history }) =>
    history.points.flatMap(({ atMs, footprint }) =>
      footprint === null ? [] : [{ x: secondsInto(run, atMs), sent: wireBytes(footprint) }],
    ),
  );
  const parts: Part[] = kinds.flatMap((kind) => {
    const ofKind = courses.map((course) => course.map(({ x, sent }) => ({ x, y: sent[kind] })));
    return overPeers(ofKind, sum).map(({ x, y }) => ({ at: x, kind, bytes: y }));
  });
  const last = addWireBytes(courses.map((course) => course.at(-1)?.sent ?? none));
  return {
    title: 'Traffic by category over time',
    description: 'Cumulative bytes sent by all peers, stacked by category',
    legend: kindLegend(last),
    x: runTime,
    xDomain: [0, (parts.at(-1)?.at as number) ?? 1],
    y: bytes('bytes sent by all peers'),
    yDomain: [0, total(last)],
    labeled: false,
    marks: ({ x, y }) =>
      parts.length === 0
        ? []
        : [Plot.areaY(parts, { ...stack, x: ({ at }: Part) => x(at as number), y: (part: Part) => y(part.bytes) })],
  };
}

function peersByKind({ summary }: PlottedRun): Figure {
  const peers = shownPeers(summary);
  const parts: Part[] = peers.flatMap(({ at, sent }) => kinds.map((kind) => ({ at, kind, bytes: sent[kind] })));
  const most = Math.max(...peers.map(({ sent }) => total(sent)));
  return {
    title: 'Traffic by category and peer',
    description: 'Total bytes sent by each peer, stacked by category',
    legend: kindLegend(addWireBytes(summary.peers.map(({ sentByKind }) => sentByKind ?? none))),
    x: bytes('bytes sent'),
    xDomain: [0, most],
    y: null,
    yDomain: peers.map(({ at }) => at),
    labeled: true,
    marks: ({ x }) =>
      most === 0
        ? []
        : [
            Plot.barX(parts, { ...stack, x: (part: Part) => x(part.bytes), y: 'at' }),
            Plot.text(peers, {
              x: ({ sent }) => x(total(sent)),
              y: 'at',
              text: ({ sent }) => formatBytes(total(sent)),
              textAnchor: 'start',
              dx: 6,
            }),
          ],
  };
}

/** All peers, or for a large swarm the peers with the lowest, median and highest traffic. */
function shownPeers({ peers }: PlottedRun['summary']): { at: string; sent: WireBytes }[] {
  const all = peers.map(({ sentByKind }, index) => ({ at: peerLabel(index), sent: sentByKind ?? none }));
  if (all.length <= MAX_SHOWN_PEERS) return all;
  const sorted = all.sort((a, b) => total(a.sent) - total(b.sent));
  return [sorted[0]!, sorted[sorted.length >> 1]!, sorted.at(-1)!];
}

/** Plot options that stack the categories in a fixed order, separated by thin lines. */
const stack = {
  z: 'kind',
  order: kinds,
  fill: ({ kind }: Part) => wireColors[kind],
  stroke: 'var(--card, white)',
  strokeWidth: 0.5,
};

/** A legend with each category's total and percentage. */
function kindLegend(sent: WireBytes): LegendItem[] {
  return kinds
    .filter((kind) => sent[kind] > 0)
    .map((kind) => {
      const share = ((100 * sent[kind]) / total(sent)).toFixed(1);
      return { label: `${wireKinds[kind]} ${formatBytes(sent[kind])}, ${share} %`, color: wireColors[kind] };
    });
}
