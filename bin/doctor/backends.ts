import { type BackendName, backendNames } from '../../src/config/backends.ts';
import { isFailure } from '../../src/support/errors.ts';
import { formatCount } from '../../src/support/format.ts';
import { seededRandom } from '../../src/support/random.ts';
import type { Clock } from '../../src/system/clock.ts';
import { failedTrial } from '../../trainer/compute/backend-selection.ts';
import { chooseBackend } from '../../trainer/compute/backends.ts';
import { hasDeviceMemory, isGpu } from '../../trainer/compute/compute.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { unsupportedGpuError } from '../../trainer/machine/gpu-support.ts';
import { setTensorFlowEnvironment, tensorflowFolder } from '../../trainer/machine/tensorflow-home.ts';
import { initialParameters } from '../../trainer/models/initial-parameters.ts';
import { topologyOf } from '../../trainer/models/zoo.ts';
import { bad, type Finding, good, unknown } from './finding.ts';
import { TrialTraining } from './trial-training.ts';

const MODEL = 'lenet-300-100';
const BATCH = 64;
const PIXELS = 784;
const MEASURED_MS = 1_000;

/** Typical samples per second on one core of a 2 GHz Xeon. */
const usual: Partial<Record<BackendName, number>> = { native: 17_000, wasm: 5_000, tensorflow: 3_500, cpu: 70 };
/** A real GPU is always faster than this, so a lower speed indicates software emulation. */
const LEAST_OF_GPU = 1_000;
/** A speed below this fraction of the typical one is reported as a problem. */
const SLOW = 1 / 3;

/** The error allows for TF32, which keeps about three digits. AdamW magnifies that where a gradient is nearly zero. */
const TRIAL = { model: 'gpt-char', steps: 4, maxError: 0.1 };
const DEVICE_HINT = 'update the driver, or use another backend';

/** Measures the training speed of each backend in turn. */
export async function* backendFindings(clock: Clock): AsyncIterable<Finding> {
  using cleanup = new DisposableStack();
  cleanup.defer(setTensorFlowEnvironment());
  for (const backend of backendNames) {
    const check = `backend ${backend}`;
    const unsupported = backend === 'tensorflow-gpu' ? unsupportedGpuError() : null;
    if (unsupported !== null) {
      yield unknown(check, withoutPrefix(unsupported));
      continue;
    }
    try {
      const speed = await samplesPerSecond(backend, clock);
      const known = usual[backend];
      const beside = known === undefined ? '' : ` (typical: at least ${formatCount(known)})`;
      const found = `${formatCount(speed)} samples/s of ${MODEL}${beside}`;
      const isSlow = known !== undefined && speed < SLOW * known;
      if (isGpu(backend) && speed < LEAST_OF_GPU) {
        yield unknown(check, found, 'the driver appears to emulate a GPU in software; use another backend');
        continue;
      }
      yield isSlow
        ? bad(check, found, "check for other busy processes, and check this container's CPU limit")
        : good(check, found);
      if (hasDeviceMemory(backend)) yield await trainingFinding(backend);
    } catch (error) {
      if (isFailure(error, 'BACKEND_UNAVAILABLE')) yield unknown(check, withoutPrefix(error));
      else yield bad(check, failedTrial(error).problem, DEVICE_HINT);
    }
  }
}

function withoutPrefix({ message }: Error): string {
  return message.replace(/^backend \S+: /, '');
}

/** Compares steps and syncs on a backend's device with those on the CPU. */
async function trainingFinding(backend: BackendName): Promise<Finding> {
  const { topology } = topologyOf(TRIAL.model, { sampleShape: [64], outputShape: [64, 65] });
  const train = async (on: BackendName) => {
    const trial = await TrialTraining.create({
      backend: on,
      topology,
      training: { optimizer: 'adamw', batchSize: 4, learningRate: 1e-3 },
    });
    const times: number[] = [];
    while (times.length < TRIAL.steps) times.push((await trial.step()).tookMs);
    return { trial, speed: `${Math.round(Math.min(...times))} ms on ${on}` };
  };
  const [device, host] = [
    await train(backend),
    await train(await chooseBackend('native').catch(() => 'wasm' as const)),
  ];
  const error = await device.trial.errorAgainst(host.trial);
  const speeds = `a step of ${TRIAL.model} with its sync takes ${device.speed} and ${host.speed}`;
  const found = `${speeds}; their results after ${TRIAL.steps} differ by ${error.toExponential(0)}`;
  return error <= TRIAL.maxError ? good(`train ${backend}`, found) : bad(`train ${backend}`, found, DEVICE_HINT);
}

async function samplesPerSecond(backend: BackendName, clock: Clock): Promise<number> {
  const { topology } = topologyOf(MODEL);
  const compute = await createCompute({ topology, backend, tensorflowFolder: tensorflowFolder() });
  const random = seededRandom('doctor');
  const parameters = initialParameters(compute.layout, random);
  const inputs = Float32Array.from({ length: BATCH * PIXELS }, () => random.uniform());
  const batch = { count: BATCH, inputs, targets: new Float32Array(BATCH), seed: 1 };
  const gradient = new Float32Array(parameters.length);
  const step = () => compute.gradient(parameters, batch, gradient);
  // The first step includes compilation, so it is not timed.
  await step();
  const startMs = clock.nowMs();
  let steps = 0;
  for (; clock.nowMs() - startMs < MEASURED_MS; steps++) await step();
  const seconds = (clock.nowMs() - startMs) / 1000;
  compute.dispose();
  return Math.round((BATCH * steps) / seconds);
}
