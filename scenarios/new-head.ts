import { seededRandom } from '../src/support/random.ts';
import { type Container, parametersOf } from '../trainer/formats/mur/container.ts';
import { headOf, withOutputs } from '../trainer/models/head.ts';
import { initialParameters } from '../trainer/models/initial-parameters.ts';
import { modelSpecOf } from '../trainer/models/model-spec.ts';

/**
 * Gives a saved model output layers with random weights and this many outputs. A language model instead keeps its weights
 * for the tokens that it has, because new ones are appended to its vocabulary.
 */
export function withNewHead(saved: Container, outputs: number, seed: number): Container {
  const before = modelSpecOf(saved.model.topology);
  const spec = modelSpecOf(withOutputs(saved.model.topology, outputs));
  const head = spec.outputShape.length === 2 ? [] : [...headOf(spec)].flatMap((at) => spec.nodes[at]!.variables);
  const kept = parametersOf(saved);
  const parameters = initialParameters(spec.layout, seededRandom(seed).fork('start'));
  const tensors = spec.layout.tensors.map(({ offset, size, shape }, index) => {
    const tensor = parameters.subarray(offset, offset + size);
    if (head.includes(index)) return tensor;
    const old = before.layout.tensors[index]!;
    const [columns, oldColumns] = [shape.at(-1)!, old.shape.at(-1)!];
    for (let row = 0; row < Math.min(size / columns, old.size / oldColumns); row++) {
      const from = old.offset + row * oldColumns;
      tensor.set(kept.subarray(from, from + Math.min(columns, oldColumns)), row * columns);
    }
    return tensor;
  });
  return { ...saved, model: { ...saved.model, topology: spec.topology }, tensors };
}
