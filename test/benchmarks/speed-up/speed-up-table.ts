import { markdownTable } from '../blocks.ts';
import { mean } from '../suite/mean.ts';

export const WORKLOAD_TITLES = {
  gpt: 'GPT, AdamW',
  muon: 'GPT, Muon',
  resnet: 'ResNet, SGD',
  lora: 'LoRA',
  finetune: 'short fine-tuning',
  diffusion: 'diffusion',
  recommender: 'long-tailed embeddings',
  classes: 'classes split by peer',
};
/** One machine's shortest run. Below it, a speed-up is an extrapolation, so it counts as this much. */
const LEAST_SPEED_UP = 0.25;

/** A line that python/benchmarks/slow_link/speed_up.py prints. */
export interface SpeedUp {
  readonly workload: keyof typeof WORKLOAD_TITLES;
  readonly system: 'ddp' | 'swarm';
  readonly speed_up: number;
  /** A swarm's budget in bits per parameter and step, or null for none. */
  readonly limit?: number | null;
  /** What the swarm has sent while it trained, and in its closing passes, in the same unit. */
  readonly bits?: number;
  readonly closing_bits?: number;
}

/** Formats one row per workload and one column per system, followed by the means. */
export function speedUpTable(results: readonly SpeedUp[]): string {
  const titles = [...new Set(results.map(titleOf))];
  const workloads = [...new Set(results.map(({ workload }) => workload))];
  const columns = titles.map((title) => results.filter((result) => titleOf(result) === title));
  const means = columns.map(geometricMean);
  const bitsOf = (key: 'bits' | 'closing_bits') =>
    columns.map((column) => (column[0]!.system === 'ddp' ? '' : mean(column.map((each) => each[key]!)).toFixed(3)));
  return markdownTable([
    ['workload', ...titles],
    ...workloads.map((name) => [
      WORKLOAD_TITLES[name],
      ...columns.map((column) => format(column.find(({ workload }) => workload === name)!.speed_up)),
    ]),
    ['**geometric mean**', ...means.map((each) => `**${each.toFixed(1)}**`)],
    ["as a share of DDP's", ...means.map((each) => `${Math.round((100 * each) / means[titles.indexOf('DDP')]!)}%`)],
    ['mean bits sent while training', ...bitsOf('bits')],
    ['mean bits in the closing passes', ...bitsOf('closing_bits')],
  ]);
}

function titleOf({ system, limit }: SpeedUp): string {
  if (system === 'ddp') return 'DDP';
  return limit === null ? 'no budget' : `${limit} bits`;
}

function geometricMean(results: readonly SpeedUp[]): number {
  return Math.exp(mean(results.map((each) => Math.log(Math.max(LEAST_SPEED_UP, each.speed_up)))));
}

function format(speedUp: number): string {
  return speedUp < LEAST_SPEED_UP ? `below ${LEAST_SPEED_UP}` : speedUp.toFixed(1);
}
