import type { LearnerSetup } from '../../peer/learner/learner.ts';
import type { BackendName } from '../../src/config/backends.ts';
import { seededRandom } from '../../src/support/random.ts';
import { dataCacheFolder } from '../../src/system/cache-folder.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import type { Compute } from '../compute/compute.ts';
import { createCompute } from '../compute/tensorflow/tensorflow-compute.ts';
import { modelAtFault, requireMatchingShapes } from '../data/check-sample-shape.ts';
import type { Dataset } from '../data/dataset.ts';
import { loadDataset } from '../data/load.ts';
import { evaluationSamples } from '../data/sampling/evaluation-samples.ts';
import { taskForData } from '../data/task-for-data.ts';
import { pathsOfShard, runDataOf } from '../learner/run-data.ts';
import { openStart, startParameters, startValues } from '../learner/start-values.ts';
import { type TrainerResources, trainerSetupOf } from '../learner/trainer.ts';
import { probeBackend, tensorflowFolder } from '../machine/tensorflow-home.ts';
import type { Manifest } from '../manifest.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { shareEvaluations } from './shared-evaluation.ts';

/** What the simulated trainers of one thread share. It holds no per-peer state, and serves one run at a time. */
export class TrainerSites {
  #manifest: Manifest | null = null;
  /** The resources of each peer with private data, or the only ones. */
  readonly #sites: TrainerResources[] = [];
  /** The data of the last run, which the next run of a comparison usually reads too. */
  #kept: { readonly key: string; readonly datasets: Dataset[] } | null = null;

  /** @param backend Null selects the backend as a real peer does. */
  async load(manifest: Manifest, backend: BackendName | null): Promise<void> {
    this.dispose();
    this.#manifest = manifest;
    const { seed, model, evaluation, peers } = manifest;
    const saved = await openStart(manifest);
    const data = runDataOf(manifest, saved);
    const { layout } = modelSpecOf(model.topology);
    const start = startValues(manifest, layout, saved && startParameters(saved, manifest));
    const count = data.paths === undefined ? 1 : peers;
    const key = JSON.stringify([manifest.data, manifest.task, manifest.start?.sha256, data.seed ?? seed, count]);
    if (this.#kept?.key !== key) this.#kept = { key, datasets: [] };
    const { datasets } = this.#kept;
    for (let site = 0; site < count; site++) {
      const paths = data.paths && pathsOfShard(data.paths, peers, site);
      const files = { disk: nodeDisk, cacheFolder: dataCacheFolder() };
      // All simulated peers read the same files, so there is no need to compare digests.
      datasets[site] ??= { ...(await loadDataset({ ...data, paths }, seed, files)), digest: null };
      const dataset = datasets[site]!;
      requireMatchingShapes(model.topology, dataset, modelAtFault);
      const [first] = this.#sites;
      // Balanced class weights depend on the site.
      const sharesTask = first !== undefined && manifest.task?.classWeights !== 'balanced';
      const samples =
        first !== undefined && data.testPath !== undefined
          ? first.samples
          : evaluationSamples(dataset, evaluation.samples, seededRandom(seed).fork('evaluation'));
      const compute = sharesTask ? first.compute : await computeFor(manifest, dataset, backend);
      this.#sites.push({ start, dataset, samples, compute });
    }
  }

  get backend(): BackendName {
    return this.#sites[0]!.compute.backend;
  }

  setupOf(shard: number): LearnerSetup {
    return trainerSetupOf(this.#sites[shard % this.#sites.length]!, this.#manifest!);
  }

  dispose(): void {
    for (const compute of new Set(this.#sites.splice(0).map((site) => site.compute))) compute.dispose();
  }
}

async function computeFor(manifest: Manifest, dataset: Dataset, backend: BackendName | null): Promise<Compute> {
  return shareEvaluations(
    await createCompute({
      topology: manifest.model.topology,
      task: taskForData(manifest, dataset),
      backend,
      probe: probeBackend,
      tensorflowFolder: tensorflowFolder(),
    }),
  );
}
