import { mean } from 'd3-array';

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
export const SYSTEM_TITLES = {
  ddp: 'DDP',
  swarm: 'Murmuration',
  unchanged: 'unchanged script',
};
/** One machine's shortest run. Below it, a speed-up is an extrapolation, so it counts as this much. */
export const LEAST_SPEED_UP = 0.25;

/** A line that python/benchmarks/slow_link/speed_up.py prints. */
export interface SpeedUp {
  readonly workload: keyof typeof WORKLOAD_TITLES;
  readonly system: keyof typeof SYSTEM_TITLES;
  readonly speed_up: number;
  /** The budget in bits per parameter and step, or null for none. */
  readonly limit?: number | null;
  /** What the swarm has sent while it trained, in the same unit. */
  readonly bits?: number;
  /** The fraction of the run before the swarm warned with `LINK_TOO_SLOW`, or 1 if it did not. */
  readonly share_before_warning?: number;
}

/** The results of one system with one budget, with their mean over the IID workloads. */
export interface Series extends Pick<SpeedUp, 'system' | 'limit'> {
  readonly results: readonly SpeedUp[];
  readonly geometricMean: number;
}

export function seriesOf(all: readonly SpeedUp[]): Series[] {
  const keyOf = ({ system, limit }: SpeedUp) => `${system} ${limit}`;
  return [...new Set(all.map(keyOf))].map((key) => {
    const results = all.filter((each) => keyOf(each) === key);
    const { system, limit = null } = results[0]!;
    return { system, limit, results, geometricMean: geometricMeanOf(results) };
  });
}

function iidSpeedUps(results: readonly Pick<SpeedUp, 'workload' | 'speed_up'>[]): number[] {
  return results
    .filter(({ workload }) => workload !== 'classes')
    .map((each) => Math.max(LEAST_SPEED_UP, each.speed_up));
}

/** Returns the geometric mean over the IID workloads. */
export function geometricMeanOf(results: readonly Pick<SpeedUp, 'workload' | 'speed_up'>[]): number {
  return Math.exp(mean(iidSpeedUps(results).map(Math.log))!);
}

export function meanBits({ results }: Series): number | null {
  return results[0]!.bits === undefined ? null : mean(results.map(({ bits }) => bits!))!;
}
