import { joinThrough } from '../../../loop/client/join-swarm.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { chooseBackend } from '../../../trainer/compute/backends.ts';
import { createCompute } from '../../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { digitsDataset } from '../../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../../trainer/data/sampling/evaluation-samples.ts';
import { resolveScenario } from '../../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../../trainer/resolver/manifest.ts';
import { perceptron } from '../../simulation/small-swarm.ts';
import { hostOf, TERMINATED } from '../exit-codes/loop-program.ts';
import { runPeer } from '../exit-codes/scenario-program.ts';
import type { Process, Program } from '../exit-codes/site.ts';
import { BATCH, type SharedJob, STEPS } from './draw-shared-job.ts';

export type SharedProgram = Pick<Program, 'run' | 'dispose'>;

/** The built-in trainer on generated digits. It counts each sample that a live process reads for a step. */
export async function sharedScenario(job: SharedJob, counts: Uint32Array): Promise<SharedProgram> {
  const { seed, sites, samples: train, strategy } = job;
  await chooseBackend('wasm');
  const scenario = resolveScenario({
    name: 'campaign',
    seed,
    peers: sites.length,
    model: perceptron(4),
    data: { kind: 'digits', train, test: 10 },
    training: { batchSize: BATCH, learningRate: 0.01 },
    exchange: { strategy, ...(strategy === 'diloco' && { localSteps: 8 }) },
    limits: { samples: sites.length * STEPS * BATCH, seconds: 36_000 },
  });
  const manifest = await manifestOf(scenario, '.', null);
  const digits = digitsDataset({ seed, train, test: 10 });
  const compute = await createCompute({ topology: manifest.model.topology, backend: 'wasm' });
  const samples = evaluationSamples(digits, 10, seededRandom(seed));
  return {
    run(process) {
      // Probes of the loss read samples too, so only those of the batch before a gradient count.
      let recent: number[] = [];
      const read: typeof digits.train.read = (index, into, offset, draw) => {
        recent = [...recent, index].slice(-BATCH);
        digits.train.read(index, into, offset, draw);
      };
      const onStep: Process['onStep'] = (replica) => {
        if (!process.kill.aborted) for (const index of recent) counts[index]!++;
        process.onStep(replica);
      };
      const dataset = { ...digits, train: { ...digits.train, read } };
      return runPeer(manifest, { compute, samples, dataset }, { ...process, onStep });
    },
    dispose: () => compute.dispose(),
  };
}

/** A user's script with the TypeScript client. It fits a mean, and counts the samples of each step. */
export function sharedLoop(job: SharedJob, counts: Uint32Array): SharedProgram {
  const batches = Array.from({ length: job.samples / BATCH }, (_, at) =>
    Array.from({ length: BATCH }, (_, row) => at * BATCH + row),
  );
  async function run(process: Process): Promise<number> {
    const { term, kill, random, onStep } = process;
    const weights = new Float32Array(32);
    const swarm = await joinThrough(hostOf(job, process), {
      tensors: { weights },
      ...(job.hasMaxSteps && { maxSteps: STEPS }),
      onInfo() {},
      onWarning() {},
    });
    const share = job.data === 'array' ? swarm.split(batches) : swarm.split(new Set(batches));
    for (let epoch = 0; !swarm.done && (job.hasMaxSteps || epoch < job.epochs); epoch++) {
      for (const batch of share) {
        if (term.aborted) return swarm.leave().then(() => TERMINATED);
        if (!kill.aborted) for (const index of batch) counts[index]!++;
        onStep(weights);
        for (const [at, value] of weights.entries()) weights[at] = value + 0.01 * (1 + random.normal() - value);
        await swarm.step();
        if (swarm.done) break;
      }
    }
    await swarm.finish();
    return 0;
  }
  return { run, dispose() {} };
}
