import type { Manifest } from '../manifest.ts';
import { registered } from '../support/registered.ts';
import { AdamW } from './adamw.ts';
import { type CreateDeviceOptimiser, deviceAdam, deviceSgd } from './device-optimizers.ts';
import { Muon } from './muon.ts';
import { Nesterov } from './nesterov.ts';
import type { CreateOptimiser } from './optimizer.ts';
import { Sgd } from './sgd.ts';

export interface OptimiserKind {
  readonly create: CreateOptimiser;
  /** The same on a device; left out by one that works in the process' own memory alone. */
  readonly onDevice?: CreateDeviceOptimiser;
  /** Euclidean length of the longest usual step at a rate of 1, for so many parameters; left out, that of one that moves each by the rate. */
  readonly longestStep?: (training: Manifest['training'], parameters: number) => number;
  /** What `training` is where a scenario names this optimiser and says no more. */
  readonly defaults: Partial<Manifest['training']> & { readonly rate: number };
}

/** Where a manifest names none. */
export const DEFAULT_OPTIMISER = 'sgd';

/** Momentum adds up gradients, each of which `clipNorm` bounds: where it does not, few are longer than 1. */
const summedGradients: NonNullable<OptimiserKind['longestStep']> = ({ clipNorm, momentum }) =>
  (clipNorm ?? 1) / (1 - momentum);

const forTransformers = { decay: 0.1, warmup: 0.05, clipNorm: 1 };

/** All optimisers, by the name that `training.optimiser` gives. */
export const optimisers = new Map<string, OptimiserKind>([
  [
    DEFAULT_OPTIMISER,
    {
      create: (...given) => new Sgd(...given),
      onDevice: deviceSgd(false),
      longestStep: summedGradients,
      defaults: { rate: 0.1 },
    },
  ],
  [
    'nesterov',
    {
      create: (...given) => new Nesterov(...given),
      onDevice: deviceSgd(true),
      longestStep: summedGradients,
      defaults: { rate: 0.1 },
    },
  ],
  [
    'adamw',
    {
      create: (...given) => new AdamW(...given),
      onDevice: deviceAdam(false),
      defaults: { rate: 0.003, ...forTransformers },
    },
  ],
  [
    'muon',
    {
      create: (...given) => new Muon(...given),
      onDevice: deviceAdam(true),
      defaults: { rate: 0.01, ...forTransformers },
    },
  ],
]);

/** The optimiser that a manifest's `training` names. Throws CONFIG_INVALID where there is none of that name. */
export function optimiserOf({ optimiser }: { readonly optimiser?: string | undefined }): OptimiserKind {
  return registered(optimisers, optimiser ?? DEFAULT_OPTIMISER, 'training.optimiser');
}
