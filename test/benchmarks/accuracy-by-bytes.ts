import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as Plot from '@observablehq/plot';
import { parseHTML } from 'linkedom';
import type { Summary } from '../../runner/summary/summary.ts';
import { formatBytes } from '../../src/support/format.ts';

const SIZE = { width: 760, height: 300 };
/** The bottom of the plot. Earlier evaluations are omitted. */
const MIN_ACCURACY = 0.86;

/** The swarm at one moment. */
interface Point {
  readonly samples: number;
  readonly sent: number;
  readonly accuracy: number;
}

/** The fields of an `evaluation` event that the plot uses. */
interface Evaluation {
  readonly type: string;
  readonly index: number;
  readonly swarmSamples: number;
  readonly bytesSent: number;
  readonly accuracy: number;
}

/** Returns one point per evaluation: the median of the peers' latest accuracies, and the total bytes sent so far. */
function pointsOf(events: readonly Evaluation[], peers: number): Point[] {
  const latest: Evaluation[] = Array(peers);
  const points: Point[] = [];
  for (const event of events) {
    if (event.type !== 'evaluation') continue;
    latest[event.index] = event;
    const known = latest.filter(Boolean);
    if (known.length < peers) continue;
    const accuracies = known.map(({ accuracy }) => accuracy).sort((a, b) => a - b);
    const sent = known.reduce((sum, { bytesSent }) => sum + bytesSent, 0);
    points.push({ samples: event.swarmSamples, sent, accuracy: accuracies[peers >> 1]! });
  }
  return points.filter(({ accuracy }) => accuracy >= MIN_ACCURACY);
}

/**
 * Draws the README's plot from a run folder: accuracy against bytes sent, next to the bytes that uncompressed gradients
 * would take. The SVG has a white background, so that it is readable on dark pages.
 */
export async function accuracyByBytes(folder: string): Promise<string> {
  const { peers, bytes, target }: Summary = JSON.parse(await readFile(join(folder, 'summary.json'), 'utf8'));
  const lines = (await readFile(join(folder, 'events.jsonl'), 'utf8')).trim().split('\n');
  const points = pointsOf(
    lines.map((line) => JSON.parse(line)),
    peers.length,
  );
  const samples = peers.reduce((sum, peer) => sum + (peer.samples ?? 0), 0);
  // These colors are readable on white and distinguishable with color blindness.
  const curves = [
    { name: 'Murmuration', color: '#0f6fb4', bytesAt: ({ sent }: Point) => sent },
    {
      name: 'uncompressed gradients',
      color: '#c2410c',
      bytesAt: (point: Point) => (bytes.denseEquivalent! * point.samples) / samples,
    },
  ];
  const percent = ({ accuracy }: Pick<Point, 'accuracy'>) => 100 * accuracy;
  const goal = percent({ accuracy: target.value });
  const end = points.at(-1)!;
  const { document } = parseHTML('<!doctype html><html><body></body></html>');
  const svg = Plot.plot({
    document: document as never,
    ...SIZE,
    marginTop: 36,
    marginRight: 40,
    marginBottom: 44,
    marginLeft: 52,
    ariaLabel: 'Accuracy over the bytes that all peers have sent',
    x: {
      type: 'log',
      domain: [1e5, 2e10],
      label: 'bytes sent by all peers',
      labelAnchor: 'center',
      labelArrow: 'none',
      tickFormat: formatBytes,
      ticks: [1e5, 1e6, 1e7, 1e8, 1e9, 1e10],
    },
    y: { domain: [100 * MIN_ACCURACY, 99], label: 'accuracy (%)', labelArrow: 'none', grid: true, ticks: 5 },
    marks: [
      Plot.ruleY([goal], { strokeDasharray: '5 4', strokeOpacity: 0.7 }),
      Plot.text([`target ${goal.toFixed(1)} %`], { y: [goal], frameAnchor: 'middle', dy: -9 }),
      ...curves.flatMap(({ name, color, bytesAt }) => [
        Plot.line(points, { x: bytesAt, y: percent, stroke: color, strokeWidth: 2.5 }),
        Plot.dot([end], { x: bytesAt, y: percent, fill: color, r: 4 }),
        Plot.text([`${name}: ${formatBytes(bytesAt(end))}`], {
          x: [bytesAt(end)],
          y: [percent(end)],
          fill: color,
          fontWeight: 'bold',
          textAnchor: 'end',
          dy: -20,
        }),
      ]),
    ],
  });
  const style = 'background: #fff; color: #1c2330; font: 13px system-ui, sans-serif';
  const image = svg.outerHTML.replace('<svg ', `<svg xmlns="http://www.w3.org/2000/svg" style="${style}" `);
  return `${image}\n`;
}
