import { readdir, readFile } from 'node:fs/promises';
import { join, relative } from 'node:path';
import * as z from 'zod';
import { openContainer } from '../../peer/machine/container-file.ts';
import type { Scenario } from '../../scenarios/define-scenario.ts';
import { plainKernels } from '../../src/formats/interchange/plain-kernels.ts';
import { type Container, parametersOf } from '../../src/formats/mur/container.ts';
import { modelSpecOf } from '../../src/models/model-spec.ts';
import { nodeDisk } from '../../src/support/disk.ts';
import { runScenario, type ScenarioComponents, type ScenarioPaths } from '../run-scenario.ts';
import { manifestFor, settingOf } from './keep-runs.ts';

const schema = z.strictObject({
  /** What stands for all that the training follows from. */
  setting: z.string(),
  /** The median peer's, within the run's folder. */
  file: z.string(),
  /** Of what the file holds, on the whole test set; null where the task has none. */
  accuracy: z.number().nullable(),
  loss: z.number().nullable(),
  /** With weights that are not 0, for one sample. */
  multiplyAdds: z.number(),
  seconds: z.number(),
  /** Of the network in float32. */
  denseBytes: z.number(),
});

/** In the folder of a run: with it a comparison that was stopped goes on where it stood. */
const KEPT_FILE = 'trained.json';

export interface TrainedNetwork extends Omit<z.output<typeof schema>, 'setting' | 'file'> {
  readonly container: Container;
}

/** A network as a scenario's peers ship it, from the folder or trained now; null where that was interrupted. Throws what the run failed of. */
export async function trainedNetwork(
  components: ScenarioComponents,
  scenario: Scenario,
  paths: ScenarioPaths,
): Promise<TrainedNetwork | null> {
  const setting = settingOf(await manifestFor(scenario, paths.working), scenario, 'network');
  const kept = await findNetwork(paths.out, setting);
  if (kept !== null) return kept;
  const { clock } = components;
  const fromMs = clock.nowMs();
  const { ending, summary, folder } = await runScenario(
    { ...components, progress: { write: () => {} } },
    scenario,
    paths,
  );
  if (ending.kind === 'interrupted') return null;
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
  const told = { setting, file: relative(folder, file!), ...measures };
  await nodeDisk.replace(join(folder, KEPT_FILE), Buffer.from(JSON.stringify(told)));
  return { container, ...measures };
}

async function findNetwork(out: string, setting: string): Promise<TrainedNetwork | null> {
  for (const name of await readdir(out).catch(() => [])) {
    const text = await readFile(join(out, name, KEPT_FILE), 'utf8').catch(() => null);
    const kept = text === null ? null : parsed(text);
    if (kept?.setting !== setting) continue;
    const { setting: _, file, ...measures } = kept;
    return { container: await openContainer(join(out, name, file)), ...measures };
  }
  return null;
}

/** What another version or hand has written is trained anew. */
function parsed(text: string): z.output<typeof schema> | null {
  try {
    return schema.parse(JSON.parse(text));
  } catch {
    return null;
  }
}

/** Each weight acts at every place of its layer's output. */
function multiplyAddsOf(container: Container): number {
  const { topology, parameters } = plainKernels(container.model.topology, parametersOf(container));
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
