import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { statusOfPeers } from '../../../bin/exit-status.ts';
import { checkpointFile } from '../../../peer/checkpoint/checkpoint-store.ts';
import type { PeerEvent } from '../../../peer/events/events.ts';
import { HostedLearner, type SavedModel } from '../../../peer/learner/hosted-learner.ts';
import { Peer } from '../../../peer/learner/peer.ts';
import { OwnShard } from '../../../peer/membership/shard-assignment.ts';
import { peerName } from '../../../runner/simulator/virtual-peer.ts';
import { inlineTrainers, onVirtualTime } from '../../../runner/simulator/virtual-trainers.ts';
import { Identity } from '../../../src/sum/identity.ts';
import { MurmurError } from '../../../src/support/errors.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { dataCacheFolder } from '../../../src/system/cache-folder.ts';
import { nodeDisk } from '../../../src/system/disk.ts';
import type { Compute } from '../../../trainer/compute/compute.ts';
import { createCompute } from '../../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { loadDataset } from '../../../trainer/data/load.ts';
import { evaluationSamples } from '../../../trainer/data/sampling/evaluation-samples.ts';
import { parametersOf } from '../../../trainer/formats/mur/container.ts';
import { readContainer } from '../../../trainer/formats/mur/read-container.ts';
import { pathsOfShard } from '../../../trainer/learner/run-data.ts';
import { type TrainerResources, trainerSetupOf } from '../../../trainer/learner/trainer.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { network } from '../../../trainer/models/network.ts';
import { resolveScenario } from '../../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../../trainer/resolver/manifest.ts';
import { type DrawnJob, LARGE_FACTOR, STEPS } from './draw-job.ts';
import { MODEL_FILE, type Process, type Program } from './site.ts';
import {
  BATCH,
  CLASSES_PER_SITE,
  drawSample,
  FEATURES,
  HIDDEN,
  type Sample,
  scoreOf,
  testSamples,
} from './site-data.ts';

const ROWS_PER_SITE = 100;

/** `murmur peer` with the built-in trainer, on a private table at each site. */
export async function scenarioProgram(job: DrawnJob): Promise<Program> {
  const { manifest, datasets } = await plan(job);
  const compute = await createCompute({ topology: manifest.model.topology, backend: 'wasm' });
  const samples = evaluationSamples(datasets[0]!, manifest.evaluation.samples, seededRandom(job.seed));
  const { whole } = samples;
  return {
    run: (process) => runPeer(manifest, { compute, samples, dataset: datasets[process.site]! }, process),
    decode: async (file) => parametersOf(await readContainer(MODEL_FILE, Readable.from([file]))),
    score: async (parameters) => scoreOf(whole.targets, await compute.outputs(parameters, whole)),
    dispose: () => compute.dispose(),
  };
}

/** Resolves the scenario with the product's defaults, and reads the table of each site. */
async function plan({ seed, sites, compresses, stopAtStep, stepMs }: DrawnJob) {
  const folder = await mkdtemp(join(tmpdir(), 'murmur-campaign-'));
  const write = async (name: string, samples: readonly Sample[]) => {
    const header = [...Array.from({ length: FEATURES }, (_, at) => `x${at}`), 'label'];
    const rows = samples.map(({ input, label }) => [...input.map((value) => value.toFixed(2)), `class${label}`]);
    await writeFile(join(folder, name), [header, ...rows].join('\n'));
    return join(folder, name);
  };
  try {
    const tables = sites.map(({ isLarge }, site) => {
      const random = seededRandom(`table ${site}`);
      const length = ROWS_PER_SITE * (isLarge ? LARGE_FACTOR : 1);
      return write(
        `${site}.csv`,
        Array.from({ length }, () => drawSample(site, random)),
      );
    });
    const scenario = resolveScenario({
      name: 'campaign',
      seed,
      model: network([FEATURES], (layers, x) =>
        layers.Dense(layers.Dense(x, { units: HIDDEN, activation: 'relu' }), {
          units: CLASSES_PER_SITE * sites.length,
        }),
      ),
      data: {
        kind: 'table',
        path: await Promise.all(tables),
        testPath: await write('test.csv', testSamples(sites.length)),
      },
      training: { batchSize: BATCH },
      ...(compresses && { compression: { density: 0.3 } }),
      limits: {
        samples: STEPS * BATCH * sites.length,
        ...(stopAtStep !== null && { seconds: (stopAtStep * stepMs) / 1000 }),
      },
    });
    const manifest = await manifestOf(scenario, folder, null);
    const { data } = manifest;
    const files = { disk: nodeDisk, cacheFolder: dataCacheFolder() };
    const load = (site: number) =>
      loadDataset({ ...data, paths: pathsOfShard(data.paths!, sites.length, site) }, seed, files);
    return { manifest, datasets: await Promise.all(sites.map((_, site) => load(site))) };
  } finally {
    await rm(folder, { recursive: true });
  }
}

export async function runPeer(manifest: Manifest, resources: TrainerResources, process: Process): Promise<number> {
  const { site, simulator, machine, random, disk, join, term, kill, onStep } = process;
  const { clock, hub } = simulator;
  const setup = trainerSetupOf({ ...resources, compute: observed(resources.compute, onStep) }, manifest);
  const { config, start } = setup;
  const identity = new Identity(peerName(site), () => random.bits64());
  const send = onVirtualTime(() => inlineTrainers(() => setup).createLearner(site, clock), clock, machine);
  // This stands in for `ModelOutput`, which needs a real file system.
  const storeModel = (bytes: Uint8Array): Promise<SavedModel> =>
    disk.replace(MODEL_FILE, bytes).then(
      () => ({ file: MODEL_FILE, replicaBytes: bytes.length }),
      ({ message: problem }) => {
        const failure = new MurmurError({ code: 'SAVE_FAILED', path: MODEL_FILE, problem, hint: 'free up space' });
        return { file: null, replicaBytes: bytes.length, failure };
      },
    );
  const learner = new HostedLearner(
    { clock, send, storeModel, pause: async () => {} },
    { config, start, origin: identity.origin },
  );
  let converged = false;
  const emit = (event: PeerEvent) => {
    converged ||= event.type === 'converged';
    process.emit(event);
  };
  const peer = new Peer(
    { network: hub.network(peerName(site)), clock, learner, checkpoints: checkpointFile(disk, '/state') },
    { config, shard: new OwnShard(site), identity, join, emit, signal: AbortSignal.any([term, kill]) },
  );
  const reports = [await peer.run()];
  return statusOfPeers(manifest, { converged, reports }, term);
}

/** Reports the parameters of each gradient, which are the replica in the form in which it trains. */
function observed(compute: Compute, onStep: Process['onStep']): Compute {
  const gradient: Compute['gradient'] = (parameters, batch, into) => {
    onStep(parameters);
    return compute.gradient(parameters, batch, into);
  };
  return new Proxy(compute, {
    get(target, key: keyof Compute) {
      const value = target[key];
      return key === 'gradient' ? gradient : typeof value === 'function' ? value.bind(target) : value;
    },
  });
}
