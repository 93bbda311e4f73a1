import type { Manifest } from '../manifest.ts';
import { registered } from '../support/registered.ts';
import { AdamW } from './adamw.ts';
import { type CreateDeviceOptimizer, deviceAdam, deviceSgd } from './device-optimizers.ts';
import { Muon } from './muon.ts';
import { Nesterov } from './nesterov.ts';
import type { CreateOptimizer } from './optimizer.ts';
import { Sgd } from './sgd.ts';

export interface OptimizerKind {
  readonly create: CreateOptimizer;
  /** The same on a device; left out by one that works in the process' own memory alone. */
  readonly onDevice?: CreateDeviceOptimizer;
  /** Euclidean length of the longest usual step at a rate of 1, for so many parameters; left out, that of one that moves each by the rate. */
  readonly longestStep?: (training: Manifest['training'], parameters: number) => number;
  /** What `training` is where a scenario names this optimizer and says no more. */
  readonly defaults: Partial<Manifest['training']> & { readonly learningRate: number };
}

/** Where a manifest names none. */
export const DEFAULT_OPTIMIZER = 'sgd';

/** Momentum adds up gradients, each of which `clipNorm` bounds: where it does not, few are longer than 1. */
const summedGradients: NonNullable<OptimizerKind['longestStep']> = ({ clipNorm, momentum }) =>
  (clipNorm ?? 1) / (1 - momentum);

const forTransformers = { weightDecay: 0.1, warmup: 0.05, clipNorm: 1 };

/** All optimizers, by the name that `training.optimizer` gives. */
export const optimizers = new Map<string, OptimizerKind>([
  [
    DEFAULT_OPTIMIZER,
    {
      create: (...given) => new Sgd(...given),
      onDevice: deviceSgd(false),
      longestStep: summedGradients,
      defaults: { learningRate: 0.1 },
    },
  ],
  [
    'nesterov',
    {
      create: (...given) => new Nesterov(...given),
      onDevice: deviceSgd(true),
      longestStep: summedGradients,
      defaults: { learningRate: 0.1 },
    },
  ],
  [
    'adamw',
    {
      create: (...given) => new AdamW(...given),
      onDevice: deviceAdam(false),
      defaults: { learningRate: 0.003, ...forTransformers },
    },
  ],
  [
    'muon',
    {
      create: (...given) => new Muon(...given),
      onDevice: deviceAdam(true),
      defaults: { learningRate: 0.01, ...forTransformers },
    },
  ],
]);

/** The optimizer that a manifest's `training` names. Throws CONFIG_INVALID where there is none of that name. */
export function optimizerOf({ optimizer }: { readonly optimizer?: string | undefined }): OptimizerKind {
  return registered(optimizers, optimizer ?? DEFAULT_OPTIMIZER, 'training.optimizer');
}
