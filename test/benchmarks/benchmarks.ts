import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { comparisonJson } from '../../runner/compare/systems.ts';
import { formatRate } from '../../runner/compare/tune.ts';
import type { Summary } from '../../runner/summary/summary.ts';
import { formatBytes, formatCount, formatSeconds, formatShare } from '../../src/support/format.ts';
import type { Benchmark } from './benchmark.ts';
import { tableOf } from './blocks.ts';
import { compressionBenchmarks } from './compression.ts';

/** In docs/, drawn from the first benchmark. */
export const PLOT = 'accuracy-by-bytes.svg';

type ComparisonJson = ReturnType<typeof comparisonJson>;

const MNIST = 'mnist-lenet-300-100 --set data.path=DIR';
const SIXTEEN_PEERS = 'sixteen-peers --set data.path=DIR --backend native';
const EACH_SHAPE = '--links 10mbit,100mbit,1gbit --steps 5ms,50ms,500ms';
/** These learn less from a sample: with as many as the others they miss the target. */
const LOCAL_SGD = '--strategies local-sgd --set training.learningRate=0.14 --set limits.samples=3200000';
const SPARSELOCO = '--strategies sparseloco --set training.learningRate=0.1 --set limits.samples=3200000';
const DILOCO = '--strategies diloco --set training.learningRate=0.05 --set limits.samples=1600000';
const DIVSHARE = '--strategies divshare --set training.learningRate=0.1 --set limits.samples=1600000';
const AKO = '--strategies ako --set training.learningRate=0.05 --set exchange.partitions=4';
/** The time of 4,000 steps: a run that has not reached its target by then misses it. */
const PATIENCE = ['5ms --set limits.seconds=20', '50ms --set limits.seconds=200', '500ms --set limits.seconds=2000'];
const BESIDE_PYTORCH = `${MNIST} --set target.value=0.975 --set training.learningRate=0.1 --set limits.seconds=200 \\
  --mode hosts --strategies partial --external ddp,ddp-fp16,powersgd,hivemind --seeds 1`;

export const benchmarks: readonly Benchmark[] = [
  {
    name: 'accuracy-by-bytes',
    minutes: 5,
    commands: [`run ${MNIST} --mode simulated --seed 1 --set control=none`],
    tell: async ([result], folder) => tellBytes(result as Summary, await controlIn(folder)),
  },
  comparison(
    'ways-to-exchange',
    10,
    'quickstart --strategies partial,dgc,sparseloco,local-sgd,all-reduce,ako,diloco --seeds 3 --links 10mbit',
  ),
  comparison(
    'sixteen-peers',
    100,
    `${SIXTEEN_PEERS} --strategies partial,dgc --seeds 10`,
    `${SIXTEEN_PEERS} --strategies ad-psgd,all-reduce,parameter-server --seeds 10 --set training.learningRate=0.2`,
    `${SIXTEEN_PEERS} ${LOCAL_SGD} --seeds 10`,
    `${SIXTEEN_PEERS} ${SPARSELOCO} --seeds 10`,
    `${SIXTEEN_PEERS} ${DILOCO} --seeds 10`,
    `${SIXTEEN_PEERS} ${DIVSHARE} --seeds 10`,
    `${SIXTEEN_PEERS} ${AKO} --seeds 10`,
  ),
  comparison(
    'sixteen-peers-text',
    20,
    'sixteen-peers-text --backend native --strategies partial,dgc,all-reduce --seeds 3',
    'sixteen-peers-text --backend native --strategies ad-psgd,local-sgd --seeds 3 --set training.learningRate=0.006 --set limits.samples=120000',
  ),
  {
    name: 'lines-and-steps',
    minutes: 600,
    commands: [
      `compare ${SIXTEEN_PEERS} --strategies partial,dgc --seeds 10 \\\n  ${EACH_SHAPE}`,
      `compare ${SIXTEEN_PEERS} --strategies all-reduce,parameter-server --seeds 10 --set training.learningRate=0.2 \\\n  --links 100mbit,1gbit,10mbit --steps 50ms,5ms,500ms`,
      `compare ${SIXTEEN_PEERS} --strategies ad-psgd --seeds 10 --set training.learningRate=0.2 \\\n  ${EACH_SHAPE}`,
      `compare ${SIXTEEN_PEERS} ${LOCAL_SGD} --seeds 10 \\\n  --links 100mbit,10mbit,1gbit --steps 50ms,5ms,500ms`,
      `compare ${SIXTEEN_PEERS} ${DILOCO} --seeds 10 \\\n  --links 100mbit,10mbit,1gbit --steps 50ms,5ms,500ms`,
      `compare ${SIXTEEN_PEERS} ${SPARSELOCO} --seeds 10 \\\n  ${EACH_SHAPE}`,
      ...[DIVSHARE, AKO, '--strategies consgd,dynsgd --set training.learningRate=0.2', '--strategies dense'].flatMap(
        (slow) =>
          PATIENCE.map(
            (steps) =>
              `compare ${SIXTEEN_PEERS} ${slow} --seeds 10 \\\n  --links 10mbit,100mbit,1gbit --steps ${steps}`,
          ),
      ),
    ],
    tell: async (results) => tellGrid(results.flat() as ComparisonJson[]),
  },
  comparison('straggler', 9, 'straggler --strategies partial,all-reduce --seeds 3'),
  comparison('mixed-links', 9, 'mixed-links --strategies partial,all-reduce,divshare --seeds 3'),
  comparison('pytorch-10mbit', 15, `${BESIDE_PYTORCH} --links 10mbit`),
  comparison('pytorch-100mbit', 10, `${BESIDE_PYTORCH} --links 100mbit`),
  comparison('pytorch-no-limit', 8, BESIDE_PYTORCH),
  ...compressionBenchmarks,
];

/** Of one setting, by one command or several. */
function comparison(name: string, minutes: number, ...commands: readonly string[]): Benchmark {
  const tell = async (results: readonly unknown[]) => {
    const comparisons = results as readonly ComparisonJson[];
    return tellComparison({ ...comparisons[0]!, systems: comparisons.flatMap(({ systems }) => systems) });
  };
  return { name, minutes, commands: commands.map((command) => `compare ${command}`), tell };
}

/** Of the only run in a folder. */
async function controlIn(folder: string): Promise<Summary> {
  const [run] = await readdir(folder);
  return JSON.parse(await readFile(join(folder, run!, 'control', 'summary.json'), 'utf8'));
}

function tellBytes(summary: Summary, control: Summary): string {
  const { samplesToTarget, bytes, finalScore, target } = summary;
  const alone = control.finalScore!;
  return `${pictureOf(summary, PLOT)}

They reach ${formatShare(target.value)} after ${formatCount(samplesToTarget)} samples, and end at ${formatShare(finalScore!.median)}. They send ${formatBytes(bytes.wireSent)} in all.
Had every peer sent every gradient whole, in float32, the same steps would have taken ${formatBytes(bytes.denseEquivalent)}: ${timesOf(summary)} times as much.

Without any exchange each peer learns from its own quarter of the data alone. After as many samples the median peer then has ${formatShare(alone.median)}, and the best one ${formatShare(alone.max)}.`;
}

/** What the README shows of the first benchmark. */
export function headline(summary: Summary): string {
  return `${pictureOf(summary, `docs/${PLOT}`)}

*Four peers train LeNet-300-100 on MNIST. The right curve is that run if each peer sent every gradient whole to all others: ${timesOf(summary)} times the bytes.
The ring of PyTorch's DDP would send half of those ${formatBytes(summary.bytes.denseEquivalent)}.*`;
}

function pictureOf({ bytes, target }: Summary, file: string): string {
  const whole = formatBytes(bytes.denseEquivalent);
  const reached = `Four peers reach ${100 * target.value} % on MNIST and send ${formatBytes(bytes.wireSent)}`;
  return `![${reached}; with every gradient sent whole the same steps take ${whole}](${file})`;
}

function timesOf({ bytes }: Summary): string {
  return formatCount(Number(bytes.wireRatio!.toPrecision(2)));
}

/** A row for each system, and a column for each line and step. */
function tellGrid(comparisons: readonly ComparisonJson[]): string {
  const rows = new Map<string, Map<string, string>>();
  for (const { link, step, systems } of comparisons) {
    for (const { name, timeToTargetSeconds: time } of systems) {
      const row = rows.get(name) ?? new Map<string, string>();
      rows.set(name, row.set(`${link}, ${step}`, time ? formatSeconds(time.mean) : 'missed'));
    }
  }
  const places = [...rows.values()].reduce((most, row) => (row.size > most.size ? row : most));
  const titles = [...places.keys()];
  return tableOf([
    ['', ...titles],
    ...[...rows].map(([name, row]) => [`\`${name}\``, ...titles.map((place) => row.get(place) ?? '')]),
  ]);
}

/** The fastest first. */
function tellComparison({ mode, systems: given }: ComparisonJson): string {
  const secondsOf = ({ timeToTargetSeconds }: (typeof given)[number]) => timeToTargetSeconds?.mean ?? Number.MAX_VALUE;
  const systems = given.toSorted((one, other) => secondsOf(one) - secondsOf(other));
  // Virtual time has no part for it.
  const loads = (cell: string) => (mode === 'simulated' ? [] : [cell]);
  const isTuned = systems.some(({ tunedRate }) => tunedRate !== undefined);
  const titles = [
    '',
    ...(isTuned ? ['rate'] : []),
    'time to target',
    ...loads('of it loading'),
    'bytes sent',
    'samples',
  ];
  const rows = systems.map(({ name, tunedRate, runs, missed, timeToTargetSeconds: time, ...means }) => [
    `\`${name}\``,
    ...(tunedRate === undefined ? [] : [formatRate(tunedRate)]),
    time === null ? `missed by ${missed} of ${runs}` : formatSeconds(time.mean),
    ...loads(time === null ? '' : formatSeconds(means.loadingSeconds?.mean ?? null)),
    means.bytesToTarget === null ? '' : formatBytes(means.bytesToTarget.mean),
    means.samplesToTarget === null ? '' : formatCount(means.samplesToTarget.mean),
  ]);
  const told = tableOf([titles, ...rows]);
  const [first, second] = systems
    .flatMap(({ name, timeToTargetSeconds }) => timeToTargetSeconds && { name, seconds: timeToTargetSeconds.mean })
    .filter((system) => system !== null);
  if (!first || !second) return told;
  const times = (second.seconds / first.seconds).toFixed(2);
  return `${told}\n\n\`${first.name}\` is ${times} times as fast as \`${second.name}\`, the next one.`;
}
