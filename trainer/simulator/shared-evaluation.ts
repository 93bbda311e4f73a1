import type { Scores } from '../../src/config/metrics.ts';
import { sameBits } from '../../src/support/bytes.ts';
import type { Compute } from '../compute/compute.ts';
import type { Minibatch } from '../data/dataset.ts';

/** The evaluations cached per sample set: enough for the shared weights and a few peers' local weights. */
const CACHE_SIZE = 4;

interface Evaluated {
  readonly parameters: Float32Array;
  readonly losses: Float32Array;
  readonly evaluation: Promise<Scores>;
}

/**
 * Wraps a `Compute` with a cache of recent evaluations. Simulated peers converge to identical weights, so most
 * evaluations are repeats. Results are unchanged.
 */
export function shareEvaluations(compute: Compute): Compute {
  const cache = new WeakMap<Minibatch, Evaluated[]>();
  return {
    backend: compute.backend,
    layout: compute.layout,
    gradient: (parameters, batch, into) => compute.gradient(parameters, batch, into),
    loss: (parameters, batch) => compute.loss(parameters, batch),
    evaluate: async (parameters, samples, into) => {
      const known = cache.get(samples) ?? [];
      const same = known.find((each) => sameBits(each.parameters, parameters));
      const found = same ?? evaluated(compute, parameters, samples);
      cache.set(samples, [found, ...known.filter((each) => each !== same)].slice(0, CACHE_SIZE));
      const scores = await found.evaluation;
      into?.set(found.losses);
      return scores;
    },
    outputs: (parameters, samples) => compute.outputs(parameters, samples),
    layerInputs: (tensor, parameters, samples) => compute.layerInputs(tensor, parameters, samples),
    measure: (parameters, samples) => compute.measure(parameters, samples),
    dispose: () => compute.dispose(),
  };
}

function evaluated(compute: Compute, parameters: Float32Array, samples: Minibatch): Evaluated {
  const losses = new Float32Array(samples.count);
  return { parameters: parameters.slice(), losses, evaluation: compute.evaluate(parameters, samples, losses) };
}
