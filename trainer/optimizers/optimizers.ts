import { lookUpRegistered } from '../../src/support/registered.ts';
import type { Manifest } from '../manifest.ts';
import { AdamW } from './adamw.ts';
import { type CreateDeviceOptimizer, deviceAdam, deviceSgd } from './device-optimizers.ts';
import { Muon } from './muon.ts';
import { Nesterov } from './nesterov.ts';
import type { CreateOptimizer } from './optimizer.ts';
import { Sgd } from './sgd.ts';

export interface OptimizerKind {
  readonly create: CreateOptimizer;
  /** Creates the on-device version. Omitted for optimizers that run only in host memory. */
  readonly onDevice?: CreateDeviceOptimizer;
  /**
   * Returns the largest typical L2 norm of a step at learning rate 1. If omitted, each parameter is assumed to move by
   * the learning rate.
   */
  readonly longestStep?: (training: Manifest['training'], parameters: number) => number;
  /** Whether the length of a step is independent of the gradient's magnitude. */
  readonly isNormalized?: boolean;
  /** The default `training` settings for this optimizer. */
  readonly defaults: Partial<Manifest['training']> & { readonly learningRate: number };
}

export const DEFAULT_OPTIMIZER = 'sgd';

/** Momentum sums gradients whose norm is at most `clipNorm`. Without clipping, the norm is assumed to be at most 1. */
const summedGradients: NonNullable<OptimizerKind['longestStep']> = ({ clipNorm, momentum }) =>
  (clipNorm ?? 1) / (1 - momentum);

const forTransformers = { weightDecay: 0.1, warmup: 0.05, clipNorm: 1 };

/** All optimizers, keyed by their `training.optimizer` name. */
export const optimizers = new Map(
  Object.entries<OptimizerKind>({
    [DEFAULT_OPTIMIZER]: {
      create: (...given) => new Sgd(...given),
      onDevice: deviceSgd(false),
      longestStep: summedGradients,
      defaults: { learningRate: 0.1 },
    },
    nesterov: {
      create: (...given) => new Nesterov(...given),
      onDevice: deviceSgd(true),
      longestStep: summedGradients,
      defaults: { learningRate: 0.1 },
    },
    // The defaults of TensorFlow.js and PyTorch. Without weight decay, it is the same as AdamW.
    adam: {
      create: (...given) => new AdamW(...given),
      onDevice: deviceAdam(false),
      isNormalized: true,
      defaults: { learningRate: 0.001, beta2: 0.999 },
    },
    adamw: {
      create: (...given) => new AdamW(...given),
      onDevice: deviceAdam(false),
      isNormalized: true,
      defaults: { learningRate: 0.003, ...forTransformers },
    },
    muon: {
      create: (...given) => new Muon(...given),
      onDevice: deviceAdam(true),
      isNormalized: true,
      defaults: { learningRate: 0.01, ...forTransformers },
    },
  }),
);

/** Looks up `training.optimizer`. Throws CONFIG_INVALID if the name is unknown. */
export function optimizerOf({ optimizer }: { readonly optimizer?: string | undefined }): OptimizerKind {
  return lookUpRegistered(optimizers, optimizer ?? DEFAULT_OPTIMIZER, 'training.optimizer');
}
