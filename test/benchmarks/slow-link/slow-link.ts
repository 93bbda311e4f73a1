import { writeFile } from 'node:fs/promises';
import type { Benchmark, BenchmarkOptions } from '../benchmark.ts';
import { fillBlock, markdownTable, NOT_MEASURED } from '../blocks.ts';
import { mean } from '../suite/mean.ts';
import { type GainPoint, gainByBits, SYSTEM_TITLES } from './gain-by-bits.ts';
import { measure, type Run, type RunResult, resultOf, type System, type Workload } from './runs.ts';

/** The constants of the exchange were chosen on seed 0. */
const SEEDS = [1, 2];
const RATES = [0.002, 0.008, 0.016];
const BITS = [undefined, 0.05, 0.015];
const OUTER_RATES = { diloco: [0.7, 1], sparseloco: [0.6, 1] };
/** Each of these is compared with one peer alone and with DDP at its own learning rate. */
const CASES: readonly { workload: Workload; title: string; rate: number; bits: number | undefined }[] = [
  ...[0.002, 0.008].flatMap((rate) =>
    BITS.map((bits) => ({ workload: 'gpt' as const, title: 'GPT, AdamW', rate, bits })),
  ),
  { workload: 'muon', title: 'GPT, Muon', rate: 0.008, bits: 0.05 },
  { workload: 'resnet', title: 'ResNet, SGD', rate: 0.05, bits: 0.05 },
];
const PLOT = 'gain-by-bits.svg';
const PLOT_DESCRIPTION = 'Gain against bits per parameter and step, for Murmuration, SparseLoCo and DiLoCo';
const CAPTION = `*Four real PyTorch peers train a GPT with 0.23 M parameters, at the bits that large models get on home links. A gain
of 0% is one peer alone, and 100% is DDP. Each system has its best learning rate. DiLoCo and SparseLoCo wait for every
round, and their headers are not counted. The marked models have not been run. See the [method](docs/benchmarks.md#slow-links).*`;

type Setting = Omit<Run, 'seed'>;

/** Measures PyTorch loops with few bits per parameter and step. It also writes the README's headline. */
export const slowLink: Benchmark = {
  name: 'slow-link',
  minutes: 45,
  async run(options) {
    const table = await caseTable(options);
    const points = await tunedPoints(options);
    if (table === null || points === null) return NOT_MEASURED;
    await writeFile(`docs/${PLOT}`, gainByBits(points));
    await fillBlock('README.md', 'slow-link', `![${PLOT_DESCRIPTION}](docs/${PLOT})\n\n${CAPTION}`);
    const rows = points.map(({ system, bits, gain, setting }) => [
      SYSTEM_TITLES[system],
      bits.toFixed(3),
      setting,
      percent(gain),
    ]);
    const tuned = markdownTable([['system, tuned', 'bits', 'learning rates', 'gain'], ...rows]);
    return `${table}\n\n![${PLOT_DESCRIPTION}](${PLOT})\n\n${tuned}`;
  },
};

async function caseTable(options: BenchmarkOptions): Promise<string | null> {
  const settingsOf = ({ workload, rate, bits }: (typeof CASES)[number]): Setting[] => [
    { workload, system: 'alone', rate },
    { workload, system: 'ddp', rate },
    { workload, system: 'swarm', rate, bits },
  ];
  await measure(CASES.flatMap(settingsOf).flatMap(onAllSeeds), options);
  const rows = [['workload', 'learning rate', 'bits allowed', 'bits sent', 'alone', 'DDP', 'swarm', 'gain']];
  for (const each of CASES) {
    const [alone, ddp, swarm] = await Promise.all(settingsOf(each).map((setting) => meanOf(setting, options)));
    if (!alone || !ddp || !swarm) return null;
    const losses = [alone, ddp, swarm].map(({ loss }) => loss.toFixed(3));
    const bits = [String(each.bits ?? 'any'), swarm.bits.toFixed(3)];
    rows.push([each.title, String(each.rate), ...bits, ...losses, percent(gainOf(swarm, alone, ddp))]);
  }
  return markdownTable(rows);
}

/** Every system gets the setting with the lowest loss on the first seed. */
async function tunedPoints(options: BenchmarkOptions): Promise<GainPoint[] | null> {
  const atRates = (system: System, bits?: number) =>
    RATES.map((rate): Setting => ({ workload: 'gpt', system, rate, bits }));
  const references = await best(
    [atRates('alone'), atRates('ddp'), ...BITS.map((bits) => atRates('swarm', bits))],
    options,
  );
  if (references === null) return null;
  const [alone, ddp, ...swarms] = references;
  // To save time, the rivals skip the lowest rate, which is far worse than the next for DDP.
  const rivalGroups = (['sparseloco', 'diloco'] as const).flatMap((system) =>
    BITS.filter((bits) => bits !== undefined).map((bits) =>
      atRates(system, bits)
        .slice(1)
        .flatMap((setting) => OUTER_RATES[system].map((outerRate) => ({ ...setting, outerRate }))),
    ),
  );
  const rivals = await best(rivalGroups, options);
  return (
    rivals &&
    [...swarms, ...rivals].map(({ setting: { system, bits, rate, outerRate }, result }) => ({
      system: system as GainPoint['system'],
      bits: system === 'swarm' ? result.bits : bits!,
      gain: gainOf(result, alone!.result, ddp!.result),
      setting: outerRate === undefined ? String(rate) : `${rate}, outer ${outerRate}`,
    }))
  );
}

/** Returns the best setting of each group with its result on all seeds, or null if a run is missing. */
async function best(
  groups: readonly Setting[][],
  options: BenchmarkOptions,
): Promise<{ setting: Setting; result: RunResult }[] | null> {
  const first = (setting: Setting) => ({ ...setting, seed: SEEDS[0]! });
  await measure(groups.flat().map(first), options);
  const chosen: Setting[] = [];
  for (const group of groups) {
    const results = await Promise.all(group.map((setting) => resultOf(first(setting), options)));
    if (results.includes(null)) return null;
    const losses = results.map((result) => result!.loss);
    chosen.push(group[losses.indexOf(Math.min(...losses))]!);
  }
  await measure(chosen.flatMap(onAllSeeds), options);
  const results = await Promise.all(chosen.map((setting) => meanOf(setting, options)));
  return results.includes(null) ? null : chosen.map((setting, index) => ({ setting, result: results[index]! }));
}

async function meanOf(setting: Setting, options: BenchmarkOptions): Promise<RunResult | null> {
  const results = await Promise.all(onAllSeeds(setting).map((run) => resultOf(run, options)));
  if (results.includes(null)) return null;
  return { loss: mean(results.map((each) => each!.loss)), bits: mean(results.map((each) => each!.bits)) };
}

function onAllSeeds(setting: Setting): Run[] {
  return SEEDS.map((seed) => ({ ...setting, seed }));
}

function gainOf(result: RunResult, alone: RunResult, ddp: RunResult): number {
  return (alone.loss - result.loss) / (alone.loss - ddp.loss);
}

function percent(share: number): string {
  return `${Math.round(100 * share)}%`;
}
