import { join, relative } from 'node:path';
import * as z from 'zod';
import { KEY_CHARACTERS, RunCache } from '../../runner/compare/run-cache.ts';
import { Interrupted } from '../../runner/compare/tasks.ts';
import { withPlainWeights } from '../formats/interchange/plain-weights.ts';
import { type Container, parametersOf } from '../formats/mur/container.ts';
import { openContainer } from '../machine/container-file.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import type { Scenario } from '../resolver/define-scenario.ts';
import { runScenario, type ScenarioComponents } from '../run/run-scenario.ts';
import { keyOfRun, prepareQuietly } from './cached-run.ts';

const schema = z.object({
  /** The model file of median size, relative to the run's folder. */
  file: z.string(),
  /** The accuracy of the saved model on the whole test set, or null if the task has no accuracy. */
  accuracy: z.number().nullable(),
  loss: z.number().nullable(),
  /** The multiply-adds per sample, counting only nonzero weights. */
  multiplyAdds: z.number(),
  seconds: z.number(),
  /** The size of the model in float32. */
  denseBytes: z.number(),
});

export interface TrainedModel extends Omit<z.output<typeof schema>, 'file'> {
  readonly container: Container;
}

/**
 * Returns a scenario's saved model, reusing an earlier run in the folder or else training it now. Throws
 * `Interrupted`, and the error of a failed run.
 */
export async function trainedModel(
  components: ScenarioComponents,
  scenario: Scenario,
  out: string,
): Promise<TrainedModel> {
  const key = keyOfRun(await prepareQuietly(scenario), 'network');
  const cache = new RunCache(out, schema, { interrupt: components.interrupt });
  return cache.findOrMake(key.slice(0, KEY_CHARACTERS), {
    key: () => key,
    async reuse({ folder, record: { file, ...measures } }) {
      return { container: await openContainer(join(folder, file)), ...measures };
    },
    async make(save) {
      const { clock } = components;
      const paths = { out, working: process.cwd() };
      const fromMs = clock.nowMs();
      const { ending, summary, folder } = await runScenario(
        { ...components, progress: { write() {} } },
        scenario,
        paths,
      );
      if (ending.kind === 'interrupted') throw new Interrupted();
      if (ending.kind === 'failed') throw ending.error;
      const peers = summary.peers.toSorted((one, other) => one.replicaBytes! - other.replicaBytes!);
      const { file, denseBytes, loss } = peers[peers.length >> 1]!;
      const container = await openContainer(file!);
      const measures = {
        accuracy: summary.finalAccuracy?.median ?? null,
        loss,
        multiplyAdds: multiplyAddsOf(container),
        seconds: (clock.nowMs() - fromMs) / 1000,
        denseBytes: denseBytes!,
      };
      await save({ folder, record: { file: relative(folder, file!), ...measures } });
      return { container, ...measures };
    },
  });
}

/** Counts multiply-adds per sample. Each nonzero weight is used once per position of its layer's output. */
function multiplyAddsOf(container: Container): number {
  const { topology, parameters } = withPlainWeights(container.model.topology, parametersOf(container));
  const { nodes, layout } = modelSpecOf(topology);
  let multiplyAdds = 0;
  for (const { variables, outputShape } of nodes) {
    const places = outputShape.slice(0, -1).reduce((product, side) => product * side, 1);
    for (const variable of variables) {
      const { role, offset, size } = layout.tensors[variable]!;
      if (role !== 'kernel') continue;
      for (let i = offset; i < offset + size; i++) if (parameters[i] !== 0) multiplyAdds += places;
    }
  }
  return multiplyAdds;
}
