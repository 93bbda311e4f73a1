import type { Compute } from '../../src/compute/compute.ts';
import type { Minibatch } from '../../src/data/dataset.ts';
import { sameBits } from '../../src/support/bytes.ts';
import type { Scores } from '../../src/tasks/metrics.ts';

/** Evaluations remembered of each set of samples: the swarm's one model, and the latent ones of some peers between. */
const REMEMBERED = 4;

interface Evaluated {
  readonly parameters: Float32Array;
  readonly losses: Float32Array;
  readonly evaluation: Promise<Scores>;
}

/**
 * The compute of a simulation, whose peers end in one model: parameters that were just evaluated on the same samples
 * are not evaluated again. What it answers is what the compute behind it would.
 */
export function shareEvaluations(compute: Compute): Compute {
  const late = new WeakMap<Minibatch, Evaluated[]>();
  return {
    backend: compute.backend,
    layout: compute.layout,
    gradient: (parameters, batch, into) => compute.gradient(parameters, batch, into),
    loss: (parameters, batch) => compute.loss(parameters, batch),
    evaluate: async (parameters, samples, into) => {
      const known = late.get(samples) ?? [];
      const same = known.find((each) => sameBits(each.parameters, parameters));
      const found = same ?? evaluated(compute, parameters, samples);
      late.set(samples, [found, ...known.filter((each) => each !== same)].slice(0, REMEMBERED));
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
