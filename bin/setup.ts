import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { Argument, Command } from 'commander';
import { ownPeerCommand } from '../runner/local/supervised-peer.ts';
import { backendUnavailable, type MurmurError } from '../src/support/errors.ts';
import { systemClock } from '../src/system/system-clock.ts';
import type { NativeBackend } from '../trainer/compute/tensorflow/native-builds.ts';
import { locateWebGpu } from '../trainer/compute/webgpu/adapter.ts';
import { unsupportedGpuError } from '../trainer/machine/gpu-support.ts';
import { setTensorFlowEnvironment, tensorflowFolder } from '../trainer/machine/tensorflow-home.ts';
import { exitStatus } from './exit-status.ts';
import { installTensorFlow } from './setup/install-tensorflow.ts';
import { installWebGpu } from './setup/install-webgpu.ts';
import { buildNativeKernels, hasNativeKernels } from './setup/native-kernels.ts';
import { stopOnSignals } from './stop-on-signals.ts';

interface SetupFlags {
  gpu?: boolean;
  check?: boolean;
}

export const setupCommand = new Command('setup')
  .description('install a faster backend: native TensorFlow, WebGPU, or the compiled CPU kernels')
  .addArgument(new Argument('<what>', 'what to install').choices(['tensorflow', 'webgpu', 'kernels']))
  .option('--gpu', 'install TensorFlow for NVIDIA GPUs (a 2.4 GB download instead of 0.2 GB)')
  .option('--check', 'test the installed backend without installing anything')
  .action(async (what: string, flags: SetupFlags) => {
    if (what === 'kernels') return setUpKernels(flags);
    const backend = what === 'webgpu' ? what : flags.gpu ? 'tensorflow-gpu' : 'tensorflow';
    const unsupported = backend === 'tensorflow-gpu' ? unsupportedGpuError() : null;
    if (unsupported !== null) throw unsupported;
    // The offline installer puts WebGPU into the package.
    const isBundled = backend === 'webgpu' && locateWebGpu(null) !== null;
    if (flags.check || isBundled) await check(backend);
    else if (await install(backend)) await checkInNewProcess(backend);
    else process.exitCode = exitStatus.failed;
  });

/** Compiles the kernels of the `native` backend inside the package's folder, where all its users share them. */
async function setUpKernels({ check: onlyCheck }: SetupFlags): Promise<void> {
  const folder = fileURLToPath(new URL('../trainer/compute/kernels', import.meta.url));
  if (!onlyCheck && !(await hasNativeKernels(folder))) {
    using stop = stopOnSignals();
    await buildNativeKernels(folder, process.env, stop.signal);
  }
  await check('native');
}

/** The backends that are downloaded per user instead of being part of the package. */
type InstalledBackend = NativeBackend | 'webgpu';

/** Returns false if the user interrupted the installation. */
async function install(backend: InstalledBackend): Promise<boolean> {
  using stop = stopOnSignals();
  try {
    const platform = `${process.platform}-${process.arch}`;
    const around = { clock: systemClock, platform, print, signal: stop.signal };
    if (backend === 'webgpu') await installWebGpu(around, tensorflowFolder());
    else await installTensorFlow({ ...around, env: process.env }, backend, tensorflowFolder());
    return true;
  } catch (error) {
    if (!stop.signal.aborted) throw error;
    process.stderr.write('murmur: interrupted; run the same command again to continue\n');
    return false;
  }
}

/** Tests a backend in a child process, because a native library may crash. */
async function checkInNewProcess(backend: InstalledBackend): Promise<void> {
  const { module, execArgv } = ownPeerCommand();
  const what = backend === 'tensorflow-gpu' ? ['tensorflow', '--gpu'] : [backend];
  const args = [...execArgv, module, 'setup', ...what, '--check'];
  const [status, signal] = await once(spawn(process.execPath, args, { stdio: 'inherit' }), 'close');
  if (signal !== null) throw unusable(backend, `the self-test crashed with ${signal}`);
  process.exitCode = status;
}

/** Compares a small model's gradients on the backend with those on `cpu`. */
async function check(backend: InstalledBackend | 'native'): Promise<void> {
  setTensorFlowEnvironment();
  const { GRADIENT_TOLERANCE, gradientError } = await import('../trainer/compute/gradient-check.ts');
  const { NoGpu } = await import('../trainer/compute/tensorflow/native-tensorflow.ts');
  const folder = tensorflowFolder();
  let where = '';
  const error = await gradientError(backend, folder).catch((problem) => {
    if (!(problem instanceof NoGpu)) throw problem;
    // A cluster's login node often has no GPU, but the build can still be tested on the CPU.
    print(`warning: ${problem.message}`);
    where = ' on the CPU';
    return gradientError('tensorflow', folder);
  });
  if (!(error <= GRADIENT_TOLERANCE)) throw unusable(backend, `its gradients are off by ${error.toExponential(1)}`);
  print(`${backend} works${where}: its gradients match the cpu backend to within ${error.toExponential(0)}`);
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

function unusable(backend: string, problem: string): MurmurError {
  const hint = 'use --backend wasm, and please report this as a bug';
  return backendUnavailable(backend, problem, hint);
}
