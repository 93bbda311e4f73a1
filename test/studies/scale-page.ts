import { peerColors } from '../../runner/report/colors.ts';
import { curvesFigure } from '../../runner/report/curves.ts';
import { age, bytes, type Quantity, scoreIn } from '../../runner/report/quantity.ts';
import { formatBytes, formatCount } from '../../src/support/format.ts';
import { standAlone, table } from './page-parts.ts';
import type { ScaleRow } from './scale-cell.ts';

/** A plot of one or more series against the number of peers. */
interface Drawing {
  readonly file: string;
  readonly title: string;
  readonly y: Quantity;
  readonly series: readonly { readonly name: string | null; readonly value: (row: ScaleRow) => number }[];
}

const peersByPower: Quantity = { name: 'number of peers, as a power of two', units: [[1, '']] };
const plain = (name: string): Quantity => ({ name, units: [[1, '']] });

const drawings: readonly Drawing[] = [
  {
    file: 'scale-traffic.svg',
    title: 'Traffic per peer',
    y: bytes('bytes per second'),
    series: [
      { name: 'sent', value: (row) => row.sentBytesPerSecond },
      { name: 'received', value: (row) => row.receivedBytesPerSecond },
    ],
  },
  {
    file: 'scale-age.svg',
    title: 'Update staleness',
    y: age,
    series: [
      { name: 'p50', value: (row) => row.ageSeconds.p50 },
      { name: 'p99', value: (row) => row.ageSeconds.p99 },
    ],
  },
  {
    file: 'scale-spread.svg',
    title: 'Rounds until every peer has applied an update',
    y: plain('rounds'),
    series: [{ name: null, value: (row) => row.spreadRounds }],
  },
  {
    file: 'scale-accuracy.svg',
    title: 'Accuracy after the same number of samples',
    y: scoreIn('accuracy'),
    series: [
      { name: 'swarm', value: (row) => row.accuracy },
      { name: 'synchronous dense', value: (row) => row.denseAccuracy },
    ],
  },
  {
    file: 'scale-speed.svg',
    title: 'Deliveries per CPU second',
    y: plain('deliveries per CPU second'),
    series: [{ name: null, value: (row) => row.deliveries / row.cpuSeconds }],
  },
  {
    file: 'scale-memory.svg',
    title: 'Peak memory of the simulation',
    y: bytes('resident memory'),
    series: [{ name: null, value: (row) => row.peakRssBytes }],
  },
];

/** Formats the results as Markdown, including the `command` that reproduces them and the `machine` they ran on. */
export function scalePage(rows: readonly ScaleRow[], command: string, machine: string): string {
  return `# Scale

\`gossip-scale\` simulated with ${rows.map(({ peers }) => formatCount(peers)).join(', ')} peers. Each peer may send
30 kB/s, and its planner sets the local steps and the density. A step takes 250 ms and latency is 20 to 40 ms.
Up to 16 peers connect directly; larger swarms use gossip. ${machine}. To reproduce:

\`\`\`
${command}
\`\`\`

${table(
  ['peers', 'samples', 'rounds', 'sent/s', 'received/s', 'egress / budget', 'connections', 'age p50 / p99'],
  rows.map((row) => [
    formatCount(row.peers),
    formatCount(row.swarmSamples),
    row.rounds.toFixed(0),
    formatBytes(row.sentBytesPerSecond),
    formatBytes(row.receivedBytesPerSecond),
    `${row.egress.median.toFixed(2)} (${row.egress.min.toFixed(2)} to ${row.egress.max.toFixed(2)})`,
    row.connections.toFixed(1),
    `${row.ageSeconds.p50.toFixed(1)} / ${row.ageSeconds.p99.toFixed(1)} s`,
  ]),
)}

${table(
  ['peers', 'everywhere after', 'accuracy', 'synchronous dense', 'equal'],
  rows.map((row) => [
    formatCount(row.peers),
    `${row.spreadRounds.toFixed(1)} rounds`,
    `${(100 * row.accuracy).toFixed(2)} %`,
    `${(100 * row.denseAccuracy).toFixed(2)} %`,
    row.equal ? 'yes' : 'no',
  ]),
)}

- *Samples*: the equivalent of 200 rounds of four batches of 8. Longer rounds mean fewer rounds, not more samples.
- *Egress / budget*: the median peer (and the range), from ten seconds after the first round until the first peer
  finished. Swarms of 4 and 16 peers do not need their whole budget.
- *Everywhere after*: the median time from an update's publication until the last peer applied it, in rounds of four
  steps.
- *Accuracy*: the shared model on 10,000 samples.
- *Synchronous dense*: the same shards, batches, learning rate and samples, with uncompressed gradients averaged after
  every minibatch.
- *Equal*: all peers ended with the same fingerprint.
- *Sent* and *received*: means across peers over the whole run in virtual time, including status messages, startup and
  shutdown.

The cost of the simulation itself, including startup and final evaluations. On a busy machine, CPU time is more
reliable than wall time:

${table(
  [
    'peers',
    'deliveries',
    'CPU',
    'CPU per delivery',
    'CPU per peer and round',
    'deliveries / s of CPU',
    'wall',
    'peak memory',
  ],
  rows.map((row) => [
    formatCount(row.peers),
    formatCount(row.deliveries),
    `${row.cpuSeconds.toFixed(0)} s`,
    `${((1e6 * row.cpuSeconds) / row.deliveries).toFixed(0)} µs`,
    `${((1e3 * row.cpuSeconds) / (row.peers * row.rounds)).toFixed(1)} ms`,
    formatCount(Math.round(row.deliveries / row.cpuSeconds)),
    `${row.wallSeconds.toFixed(0)} s`,
    formatBytes(row.peakRssBytes),
  ]),
)}

${drawings.map(({ file, title }) => `![${title}, by the number of peers](${file})`).join('\n\n')}
`;
}

/** The page's SVG plots, by file name. */
export function scaleDrawings(rows: readonly ScaleRow[]): ReadonlyMap<string, string> {
  return new Map(drawings.map((drawing) => [drawing.file, drawn(drawing, rows)]));
}

function drawn({ title, y, series }: Drawing, rows: readonly ScaleRow[]): string {
  const figure = curvesFigure({
    title,
    description: `${title}, by the number of peers as a power of two`,
    legend: [],
    x: peersByPower,
    y,
    yFrom: 0,
    curves: series.map(({ name, value }, index) => ({
      label: name,
      color: peerColors(series.length)[index]!,
      dash: 'solid',
      strong: true,
      points: rows.map((row) => ({ x: Math.log2(row.peers), y: value(row) })),
    })),
  });
  return standAlone(figure);
}
