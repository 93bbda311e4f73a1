import { tensor, tidy, variable } from '@tensorflow/tfjs-core';
import { joinThrough, type SidecarHost } from '../../../loop/client/join-swarm.ts';
import { slotsInMemory } from '../../../loop/simulator/simulate-loop.ts';
import { VirtualSidecar } from '../../../loop/simulator/virtual-sidecar.ts';
import { virtualStorage } from '../../../loop/simulator/virtual-storage.ts';
import { asBytes } from '../../../src/support/bytes.ts';
import { useCpuBackend } from '../../support/cpu-backend.ts';
import { type DrawnJob, LARGE_FACTOR, STEPS } from './draw-job.ts';
import { Perceptron } from './perceptron.ts';
import { MODEL_FILE, type Process, type Program, type SiteJob } from './site.ts';
import { BATCH, CLASSES_PER_SITE, drawSample, scoreOf, testSamples } from './site-data.ts';

const LEARNING_RATE = 0.2;
/** The status of a process that ends on SIGTERM. */
export const TERMINATED = 143;

/** A user's script with the TypeScript client. It exits with 0 unless something throws. */
export async function loopProgram(job: DrawnJob): Promise<Program> {
  await useCpuBackend();
  const network = new Perceptron(CLASSES_PER_SITE * job.sites.length);
  const samples = testSamples(job.sites.length);
  const labels = samples.map(({ label }) => label);
  const models: Model[] = [];
  return {
    run(process) {
      models.push(new Model(network));
      return train(job, process, network, models.at(-1)!);
    },
    decode: async (file) => new Float32Array(file.slice().buffer),
    score: async (parameters) => scoreOf(labels, network.logits(parameters, samples)),
    dispose() {
      for (const model of models) model.dispose();
    },
  };
}

async function train(job: DrawnJob, process: Process, network: Perceptron, model: Model): Promise<number> {
  const { site, random, term, disk, onStep } = process;
  const swarm = await joinThrough(hostOf(job, process), {
    model,
    ...(job.hasMaxSteps && { maxSteps: STEPS }),
    ...(job.hasMaxSteps && job.compresses && { sparsity: 0.95, bits: 4, include: '*kernel' }),
    onInfo() {},
    onWarning() {},
  });
  const isUnequal = job.sites.some(({ isLarge }) => isLarge);
  const epochSteps = isUnequal ? (STEPS / 2) * (job.sites[site]!.isLarge ? LARGE_FACTOR : 1) : STEPS;
  while (!swarm.done && (job.hasMaxSteps || swarm.steps < epochSteps)) {
    if (term.aborted) return swarm.leave().then(() => TERMINATED);
    const parameters = model.read();
    onStep(parameters);
    const batch = Array.from({ length: BATCH }, () => drawSample(site, random));
    network.step(parameters, batch, LEARNING_RATE);
    model.write(parameters);
    await swarm.step();
    if (site === 0 && swarm.steps === job.stopAtStep) await swarm.stop();
  }
  await swarm.finish();
  await disk.replace(MODEL_FILE, asBytes(model.read()));
  return 0;
}

export function hostOf(job: SiteJob, { site, simulator, machine, disk, join, kill, emit }: Process): SidecarHost {
  const sidecar = new VirtualSidecar(
    { simulator, machine, disk, power: kill, emit },
    { index: site, peers: job.sites.length, join, coding: 'free', state: '/state' },
    { write() {}, createSlots: slotsInMemory },
  );
  kill.addEventListener('abort', () => sidecar.kill());
  return { connect: () => sidecar, openSlots: () => sidecar.slots, openStorage: () => virtualStorage(sidecar) };
}

/** The network's parameters as the variables of a layers model, which is the only way to give the client a buffer. */
class Model {
  readonly layers;
  readonly #network: Perceptron;
  readonly #variables;

  constructor(network: Perceptron) {
    this.#network = network;
    const initial = network.split(network.initial());
    this.#variables = network.tensors.map(({ shape }, k) => tidy(() => variable(tensor(initial[k]!.slice(), shape))));
    const weights = network.tensors.map(({ name }, k) => ({ originalName: name, read: () => this.#variables[k]! }));
    this.layers = [{ weights, trainableWeights: weights.slice(1) }];
  }

  read(): Float32Array {
    const parameters = new Float32Array(this.#network.size);
    for (const [k, view] of this.#network.split(parameters).entries()) view.set(this.#variables[k]!.dataSync());
    return parameters;
  }

  write(parameters: Float32Array): void {
    for (const [k, view] of this.#network.split(parameters).entries())
      tidy(() => this.#variables[k]!.assign(tensor(view.slice(), this.#variables[k]!.shape)));
  }

  dispose(): void {
    for (const each of this.#variables) each.dispose();
  }
}
