import type { BackendName } from '../../src/config/backends.ts';
import type { Scores } from '../../src/config/metrics.ts';
import type { Compute } from '../compute/compute.ts';
import { type Container, parametersOf } from '../formats/mur/container.ts';
import { tensorflowFolder } from '../machine/tensorflow-home.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import type { Task } from '../tasks/task.ts';
import type { Predictor } from './predictor.ts';

/** Returns a predictor that passes the dense weights to a backend that has no sparse kernels. */
export async function computePredictor(backend: BackendName, container: Container): Promise<Predictor> {
  const { createCompute } = await import('../compute/tensorflow/tensorflow-compute.ts');
  const { topology } = container.model;
  const spec = modelSpecOf(topology);
  const parameters = parametersOf(container);
  const open = (task?: Task) => createCompute({ topology, task, backend, tensorflowFolder: tensorflowFolder() });
  // A compute needs disposing only after it has taken a gradient.
  const compute = await open();
  /** A compute is bound to its task, which it may score on the device. */
  const scorers = new WeakMap<Task, Compute>();
  return {
    backend,
    spec,
    outputs: (samples) => compute.outputs(parameters, samples),
    async scores(samples, task) {
      if (!scorers.has(task)) scorers.set(task, await open(task));
      const means = await scorers.get(task)!.evaluate(parameters, samples);
      const sums = Object.entries(means).map(([metric, mean]) => [metric, mean * samples.targets.length]);
      return Object.fromEntries(sums) as Scores;
    },
    tensors: () => spec.layout.tensors.map(({ offset, size }) => parameters.subarray(offset, offset + size)),
  };
}
