import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { comparisonJson } from '../../runner/compare/systems.ts';
import { formatRate } from '../../runner/compare/tune-learning-rate.ts';
import type { Summary } from '../../runner/summary/summary.ts';
import { formatBytes, formatCount, formatPercent, formatSeconds } from '../../src/support/format.ts';
import { type Benchmark, TABLES_PAGE } from './benchmark.ts';
import { markdownTable } from './blocks.ts';
import { compressionBenchmarks } from './compression.ts';

/** The file in docs/ that plots the first benchmark. */
export const PLOT = 'accuracy-by-bytes.svg';

type ComparisonJson = ReturnType<typeof comparisonJson>;

const MNIST = 'mnist-lenet-300-100 --set data.path=DIR';
const SIXTEEN_PEERS = 'sixteen-peers --set data.path=DIR --backend native';
const FULL_GRID = '--links 10mbit,100mbit,1gbit --steps 5ms,50ms,500ms';
/** These baselines are less sample-efficient, and miss the target with the scenario's sample limit. */
const LOCAL_SGD = '--strategies local-sgd --set training.learningRate=0.14 --set limits.samples=3200000';
const SPARSELOCO = '--strategies sparseloco --set training.learningRate=0.1 --set limits.samples=3200000';
const DILOCO = '--strategies diloco --set training.learningRate=0.05 --set limits.samples=1600000';
const DIVSHARE = '--strategies divshare --set training.learningRate=0.1 --set limits.samples=1600000';
const AKO = '--strategies ako --set training.learningRate=0.05 --set exchange.partitions=4';
/** Step times, each with a time limit of 4,000 steps. */
const STEPS_WITH_TIME_LIMITS = [
  '5ms --set limits.seconds=20',
  '50ms --set limits.seconds=200',
  '500ms --set limits.seconds=2000',
];
const VERSUS_PYTORCH = `${MNIST} --set target.value=0.975 --set training.learningRate=0.1 --set limits.seconds=200 \\
  --mode hosts --strategies partial --external ddp,ddp-fp16,powersgd,hivemind --seeds 1`;

export const benchmarks: readonly Benchmark[] = [
  {
    name: 'accuracy-by-bytes',
    minutes: 5,
    commands: [`run ${MNIST} --mode simulated --seed 1 --set control=none`],
    format: async ([result], folder) => formatTraffic(result as Summary, await readControlSummary(folder)),
  },
  tablesPageComparison(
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
  tablesPageComparison(
    'sixteen-peers-text',
    20,
    'sixteen-peers-text --backend native --strategies partial,dgc,all-reduce --seeds 3',
    'sixteen-peers-text --backend native --strategies ad-psgd,local-sgd --seeds 3 --set training.learningRate=0.006 --set limits.samples=120000',
  ),
  {
    name: 'lines-and-steps',
    page: TABLES_PAGE,
    minutes: 600,
    commands: [
      `compare ${SIXTEEN_PEERS} --strategies partial,dgc --seeds 10 \\\n  ${FULL_GRID}`,
      `compare ${SIXTEEN_PEERS} --strategies all-reduce,parameter-server --seeds 10 --set training.learningRate=0.2 \\\n  --links 100mbit,1gbit,10mbit --steps 50ms,5ms,500ms`,
      `compare ${SIXTEEN_PEERS} --strategies ad-psgd --seeds 10 --set training.learningRate=0.2 \\\n  ${FULL_GRID}`,
      `compare ${SIXTEEN_PEERS} ${LOCAL_SGD} --seeds 10 \\\n  --links 100mbit,10mbit,1gbit --steps 50ms,5ms,500ms`,
      `compare ${SIXTEEN_PEERS} ${DILOCO} --seeds 10 \\\n  --links 100mbit,10mbit,1gbit --steps 50ms,5ms,500ms`,
      `compare ${SIXTEEN_PEERS} ${SPARSELOCO} --seeds 10 \\\n  ${FULL_GRID}`,
      ...[DIVSHARE, AKO, '--strategies consgd,dynsgd --set training.learningRate=0.2', '--strategies dense'].flatMap(
        (slow) =>
          STEPS_WITH_TIME_LIMITS.map(
            (steps) =>
              `compare ${SIXTEEN_PEERS} ${slow} --seeds 10 \\\n  --links 10mbit,100mbit,1gbit --steps ${steps}`,
          ),
      ),
    ],
    format: async (results) => formatGrid(results.flat() as ComparisonJson[]),
  },
  tablesPageComparison('straggler', 9, 'straggler --strategies partial,all-reduce --seeds 3'),
  tablesPageComparison('mixed-links', 9, 'mixed-links --strategies partial,all-reduce,divshare --seeds 3'),
  comparison('pytorch-10mbit', 15, `${VERSUS_PYTORCH} --links 10mbit`),
  comparison('pytorch-100mbit', 10, `${VERSUS_PYTORCH} --links 100mbit`),
  comparison('pytorch-no-limit', 8, VERSUS_PYTORCH),
  ...compressionBenchmarks,
];

/** A benchmark that merges the results of several `murmur compare` commands into one table. */
function comparison(name: string, minutes: number, ...commands: readonly string[]): Benchmark {
  const format = async (results: readonly unknown[]) => {
    const comparisons = results as readonly ComparisonJson[];
    return formatComparison({ ...comparisons[0]!, systems: comparisons.flatMap(({ systems }) => systems) });
  };
  return { name, minutes, commands: commands.map((command) => `compare ${command}`), format };
}

function tablesPageComparison(name: string, minutes: number, ...commands: readonly string[]): Benchmark {
  return { ...comparison(name, minutes, ...commands), page: TABLES_PAGE };
}

/** Reads the summary of the control run (no exchange) from a folder that holds one run. */
async function readControlSummary(folder: string): Promise<Summary> {
  const [run] = await readdir(folder);
  return JSON.parse(await readFile(join(folder, run!, 'control', 'summary.json'), 'utf8'));
}

function formatTraffic(summary: Summary, control: Summary): string {
  const { samplesToTarget, bytes, finalScore, target } = summary;
  const alone = control.finalScore!;
  return `${plotImage(summary, PLOT)}

They reach ${formatPercent(target.value)} after ${formatCount(samplesToTarget)} samples and finish at ${formatPercent(finalScore!.median)}. They send ${formatBytes(bytes.wireSent)} in total.
Sending every float32 gradient to every peer would take ${formatBytes(bytes.denseEquivalent)}, or ${trafficRatio(summary)} times as much.

Without any exchange, the median peer reaches ${formatPercent(alone.median)} on the same number of samples, and the best peer ${formatPercent(alone.max)}.`;
}

/** Formats the README's plot and caption. */
export function headline(summary: Summary): string {
  return `${plotImage(summary, `docs/${PLOT}`)}

*Four peers train LeNet-300-100 on MNIST. Sending every float32 gradient to every peer would take ${trafficRatio(summary)} times the bytes.
The ring all-reduce of PyTorch DDP would send half of those ${formatBytes(summary.bytes.denseEquivalent)}.*`;
}

function plotImage({ bytes, target }: Summary, file: string): string {
  const uncompressed = formatBytes(bytes.denseEquivalent);
  const reached = `Four peers reach ${100 * target.value}% on MNIST and send ${formatBytes(bytes.wireSent)}`;
  return `![${reached}, against ${uncompressed} for uncompressed gradients](${file})`;
}

function trafficRatio({ bytes }: Summary): string {
  return formatCount(Number(bytes.wireRatio!.toPrecision(2)));
}

/** Formats a table with one row per system and one column per link speed and step time. */
function formatGrid(comparisons: readonly ComparisonJson[]): string {
  const rows = new Map<string, Map<string, string>>();
  for (const { link, step, systems } of comparisons) {
    for (const { name, timeToTargetSeconds: time } of systems) {
      const row = rows.get(name) ?? new Map<string, string>();
      rows.set(name, row.set(`${link}, ${step}`, time ? formatSeconds(time.mean) : 'missed'));
    }
  }
  const places = [...rows.values()].reduce((most, row) => (row.size > most.size ? row : most));
  const titles = [...places.keys()];
  return markdownTable([
    ['', ...titles],
    ...[...rows].map(([name, row]) => [`\`${name}\``, ...titles.map((place) => row.get(place) ?? '')]),
  ]);
}

/** Formats a table of the systems, fastest first. */
function formatComparison({ mode, systems: given }: ComparisonJson): string {
  const secondsOf = ({ timeToTargetSeconds }: (typeof given)[number]) => timeToTargetSeconds?.mean ?? Number.MAX_VALUE;
  const systems = given.toSorted((one, other) => secondsOf(one) - secondsOf(other));
  // Simulated runs have no loading time.
  const loads = (cell: string) => (mode === 'simulated' ? [] : [cell]);
  const isTuned = systems.some(({ tunedRate }) => tunedRate !== undefined);
  const titles = [
    '',
    ...(isTuned ? ['rate'] : []),
    'time to target',
    ...loads('startup time'),
    'bytes sent',
    'samples',
  ];
  const rows = systems.map(({ name, tunedRate, runs, missed, timeToTargetSeconds: time, ...means }) => [
    `\`${name}\``,
    ...(tunedRate === undefined ? [] : [formatRate(tunedRate)]),
    time === null ? `missed in ${missed} of ${runs} runs` : formatSeconds(time.mean),
    ...loads(time === null ? '' : formatSeconds(means.loadingSeconds?.mean ?? null)),
    means.bytesToTarget === null ? '' : formatBytes(means.bytesToTarget.mean),
    means.samplesToTarget === null ? '' : formatCount(means.samplesToTarget.mean),
  ]);
  const markdown = markdownTable([titles, ...rows]);
  const [first, second] = systems
    .flatMap(({ name, timeToTargetSeconds }) => timeToTargetSeconds && { name, seconds: timeToTargetSeconds.mean })
    .filter((system) => system !== null);
  if (!first || !second) return markdown;
  const times = (second.seconds / first.seconds).toFixed(2);
  return `${markdown}\n\n\`${first.name}\` is ${times} times as fast as the runner-up, \`${second.name}\`.`;
}
