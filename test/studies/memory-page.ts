import { curvesFigure } from '../../runner/report/curves.ts';
import { type FinishedRun, peerCurves, peerLabel } from '../../runner/report/finished-run.ts';
import { type FootprintValue, footprintSeries } from '../../runner/report/plots/memory.ts';
import { bytes, runTime } from '../../runner/report/quantity.ts';
import { formatCount } from '../../src/support/format.ts';
import { standAlone, table } from './page-parts.ts';
import { trendOf } from './trend.ts';

/** Memory may grow during this warm-up, while libraries load, code is compiled and heaps reach their size. */
const WARM_UP_SECONDS = 600;
/** The fraction of a short run that counts as warm-up instead. */
const WARM_UP_SHARE = 1 / 3;
/** The number of time intervals in the table. */
const ROWS = 6;

const measures: readonly (readonly [name: string, value: FootprintValue])[] = [
  ['resident', ({ memory }) => memory?.rssBytes],
  ['resident minus log', ({ memory, logBytes }) => (memory === null ? undefined : memory.rssBytes - logBytes)],
  ['heap', ({ memory }) => memory?.heapUsedBytes],
  ['buffers', ({ memory }) => memory?.externalBytes],
  ['log', ({ logBytes }) => logBytes],
];

/** Formats the results as Markdown, including the `command` that reproduces them and the `machine` they ran on. */
export function memoryPage(run: FinishedRun, seconds: number, command: string, machine: string): string {
  const { manifest, summary, metrics } = run;
  const peers = metrics.peers.map(({ index }) => peerLabel(index));
  const samples = metrics.peers.reduce((sum, { report }) => sum + (report?.samples ?? 0), 0);
  const fromSeconds = warmUpSeconds(seconds);
  return `# Memory over time

${peers.length} real peers trained \`${manifest.name}\` for ${minutes(seconds)} minutes with a constant learning rate:
${formatCount(samples)} samples, ${formatCount(summary.samplesPerSecond)} per second. ${machine}. To reproduce:

\`\`\`
${command}
\`\`\`

![Resident memory, heap and update log of each peer over time](memory.svg)

*Resident* covers the whole process. *Heap* and *buffers* are V8's counts for the network thread. *Log* is the update
log, which grows until it reaches its limit. Resident memory minus the log should stay flat.

## In MB: ${measures.map(([name]) => name).join(' / ')}

${table(['minute', ...peers], rowsOf(run, seconds))}

## Slope after the first ${minutes(fromSeconds)} minutes, in MB per hour

A least-squares fit to the means of 25 intervals, with its standard error.

${table(['peer', ...measures.map(([name]) => name)], slopesOf(run, fromSeconds, seconds))}
`;
}

/** Renders the memory curves as a standalone SVG. */
export function memoryDrawing(run: FinishedRun): string {
  const course = (value: FootprintValue) => (peer: FinishedRun['metrics']['peers'][number]) =>
    footprintSeries(run, peer, value);
  const once = (name: string) => (index: number) => (index === 0 ? name : null);
  const figure = curvesFigure({
    title: 'Memory of each peer over time',
    description: 'Resident memory, used heap and update log of each peer',
    legend: [],
    x: runTime,
    y: bytes('memory'),
    curves: [
      ...peerCurves(
        run,
        'solid',
        course(({ memory }) => memory?.rssBytes),
      ),
      ...peerCurves(
        run,
        'dashed',
        course(({ memory }) => memory?.heapUsedBytes),
        once('heap'),
      ),
      ...peerCurves(
        run,
        'dotted',
        course(({ logBytes }) => logBytes),
        once('log'),
      ),
    ],
    yFrom: 0,
  });
  return standAlone(figure);
}

/** One row per time, with the latest reading up to that time. The first row has the first reading. */
function rowsOf(run: FinishedRun, seconds: number): string[][] {
  const times = Array.from({ length: ROWS + 1 }, (_, row) => (row * seconds) / ROWS);
  return times.map((time, row) => {
    const cells = run.metrics.peers.map((peer) => {
      const values = measures.map(([, value]) => {
        const points = footprintSeries(run, peer, value);
        return megabytes((row === 0 ? points[0] : points.findLast(({ x }) => x <= time))?.y ?? null);
      });
      return values.join(' / ');
    });
    return [row === 0 ? 'first' : minutes(time), ...cells];
  });
}

function slopesOf(run: FinishedRun, fromSeconds: number, seconds: number): string[][] {
  return run.metrics.peers.map((peer) => {
    const cells = measures.map(([, value]) => {
      const trend = trendOf(footprintSeries(run, peer, value).filter(({ x }) => x >= fromSeconds && x <= seconds));
      if (trend === null) return '–';
      const [slope, error] = [trend.slope, trend.standardError].map((each) => megabytes(3600 * each));
      return `${slope} ± ${error}`;
    });
    return [peerLabel(peer.index), ...cells];
  });
}

function warmUpSeconds(seconds: number): number {
  return Math.min(WARM_UP_SECONDS, seconds * WARM_UP_SHARE);
}

function megabytes(value: number | null): string {
  return value === null ? '–' : (value / 1e6).toFixed(1);
}

function minutes(seconds: number): string {
  return String(Number((seconds / 60).toFixed(1)));
}
