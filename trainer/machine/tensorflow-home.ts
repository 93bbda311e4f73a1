import { spawn } from 'node:child_process';
import { createRequire } from 'node:module';
import { homedir } from 'node:os';
import { extname, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { gpuForRank, parseVisibleDevices, processesOnGpu } from '../../runner/local/gpu-assignment.ts';
import { computeGpus, GPU_PROCESSES_VARIABLE } from '../../runner/local/nvidia-gpus.ts';
import type { ProbeRequest, Trial } from '../compute/backend-selection.ts';
import { locateBuild, nativeEnvironment } from '../compute/tensorflow/native-builds.ts';
import { runsTensorFlow } from './gpu-support.ts';

/** Generous, because a driver may need to compile kernels for a new GPU. A slower probe is treated as hung. */
const PROBE_TIMEOUT_MS = 120_000;
/** How much of the child's standard error is kept to explain a crash. */
const KEPT_STDERR_CHARACTERS = 4096;

/** The child's script. It runs one probe with the module given as its argument, and exits if its parent does. */
const PROBE_SCRIPT = `
  process.on('SIGUSR1', () => {});
  process.once('message', async (request) => process.send(await (await import(process.argv[1])).runProbe(request)));
  process.once('disconnect', () => process.exit());`;

/**
 * Returns the directory in which `murmur setup tensorflow` installs native backends, following the XDG specification.
 */
export function tensorflowFolder(): string {
  const { MURMUR_TENSORFLOW: own, XDG_DATA_HOME: data } = process.env;
  return resolve(own || join(data || join(homedir(), '.local', 'share'), 'murmuration', 'tensorflow'));
}

/**
 * Prepares this process to load TensorFlow. Call it on the main thread. It sets the variables that the user has not set,
 * and leaves one NVIDIA GPU visible, because the binding would upload to the last GPU and compute on the first.
 *
 * @param localSize The number of peer processes on this host.
 * @returns A function that makes the other GPUs visible again, for processes that start after TensorFlow has loaded.
 */
export function setTensorFlowEnvironment(localRank = 0, localSize = 1): () => void {
  const { XDG_RUNTIME_DIR: desktop, MESA_VK_DEVICE_SELECT: chosenGpu } = process.env;
  for (const [name, value] of Object.entries(nativeEnvironment)) process.env[name] ??= value;
  // Mesa's Vulkan driver queries the desktop for its GPU, and prints an error if there is no desktop session.
  if (!desktop && !chosenGpu) process.env['NODEVICE_SELECT'] ??= '1';
  const visible = process.env['CUDA_VISIBLE_DEVICES'];
  const gpus = visible === undefined ? listGpus() : parseVisibleDevices(visible);
  const gpu = gpuForRank(localRank, visible, () => gpus);
  if (gpu !== null) {
    // Slurm may show each task only its own GPU.
    const onHost = gpus.length === 1 ? Number(process.env['SLURM_GPUS_ON_NODE']) || 1 : gpus.length;
    process.env['CUDA_VISIBLE_DEVICES'] = gpu;
    process.env[GPU_PROCESSES_VARIABLE] = `${processesOnGpu(localRank, localSize, onHost)}`;
  }
  return () => {
    if (visible === undefined) delete process.env['CUDA_VISIBLE_DEVICES'];
    else process.env['CUDA_VISIBLE_DEVICES'] = visible;
  };
}

function listGpus(): string[] {
  return locateBuild('tensorflow-gpu', tensorflowFolder()).length === 0 ? [] : computeGpus(runsTensorFlow);
}

/** Tests a backend in a child process, so that a library that crashes or hangs cannot bring down this process. */
export function probeBackend(request: ProbeRequest, timeoutMs = PROBE_TIMEOUT_MS): Promise<Trial> {
  const extension = extname(import.meta.url);
  const loader = () => ['--import', pathToFileURL(createRequire(import.meta.url).resolve('tsx')).href];
  const body = new URL(`../compute/probe-process${extension}`, import.meta.url).href;
  const args = [...(extension === '.ts' ? loader() : []), '--eval', PROBE_SCRIPT, body];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'pipe', 'ipc'] });
  let stderr = '';
  child.stderr!.setEncoding('utf8').on('data', (text: string) => {
    stderr = (stderr + text).slice(-KEPT_STDERR_CHARACTERS);
  });
  return new Promise((resolve) => {
    const settle = (trial: Trial) => {
      clearTimeout(timer);
      child.kill('SIGKILL');
      resolve(trial);
    };
    const fail = (problem: string) => settle({ outcome: 'failed', problem });
    const timer = setTimeout(() => fail(`the trial step timed out after ${timeoutMs / 1000} s`), timeoutMs);
    child.once('message', (trial) => settle(trial as Trial));
    child.on('error', (error) => fail(error.message));
    child.once('close', (status, signal) => {
      const ending = signal === null ? `it exited with status ${status}` : `it crashed with ${signal}`;
      // Use the last line that is not part of a stack trace.
      const cause = stderr
        .split('\n')
        .findLast((line) => /^[A-Za-z]|^\d{4}-/.test(line) && !line.startsWith('Node.js v'));
      fail(cause === undefined ? ending : `${ending}: ${cause.trim()}`);
    });
    child.send(request);
  });
}
