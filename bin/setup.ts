import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { homedir } from 'node:os';
import { fileURLToPath } from 'node:url';
import { Argument, Command } from 'commander';
import { proxiedFetch } from '../peer/machine/proxied-fetch.ts';
import { setTensorFlowEnvironment, tensorflowFolder } from '../peer/machine/tensorflow-home.ts';
import { showDownloads } from '../runner/local/download-bar.ts';
import { ownPeerCommand } from '../runner/local/peer-process.ts';
import type { NativeBackend } from '../src/compute/native-builds.ts';
import { MurmurError } from '../src/support/errors.ts';
import { systemClock } from '../src/support/system-clock.ts';
import { exitStatus } from './exit-status.ts';
import { installTensorFlow } from './setup/install-tensorflow.ts';
import { installWebGpu } from './setup/install-webgpu.ts';
import { buildNativeKernels, hasNativeKernels } from './setup/native-kernels.ts';
import { pipIndexUrl } from './setup/pip-config.ts';
import { stopOnSignals } from './stop-on-signals.ts';

interface SetupFlags {
  gpu?: boolean;
  check?: boolean;
}

export const setupCommand = new Command('setup')
  .description(
    "make peers faster: install TensorFlow's own library or what GPUs of any vendor need, or compile the native kernels",
  )
  .addArgument(new Argument('<what>', 'what to install').choices(['tensorflow', 'webgpu', 'kernels']))
  .option('--gpu', 'the one for NVIDIA GPUs, which is a download of 2.4 GB and not 0.2 GB')
  .option('--check', 'only try what is installed')
  .action(async (what: string, flags: SetupFlags) => {
    if (what === 'kernels') return setUpKernels(flags);
    const backend = what === 'webgpu' ? what : flags.gpu ? 'tensorflow-gpu' : 'tensorflow';
    if (flags.check) await check(backend);
    else if (await install(backend)) await checkInNewProcess(backend);
    else process.exitCode = exitStatus.failed;
  });

/** What the backend `native` computes with. Made where the package is installed, for whoever uses it. */
async function setUpKernels({ check: onlyCheck }: SetupFlags): Promise<void> {
  const folder = fileURLToPath(new URL('../src/compute/kernels', import.meta.url));
  if (!onlyCheck && !(await hasNativeKernels(folder))) {
    const { signal, release } = stopOnSignals();
    await buildNativeKernels(folder, process.env, signal).finally(release);
  }
  await check('native');
}

/** What is downloaded for a user, and not a part of the package. */
type InstalledBackend = NativeBackend | 'webgpu';

/** False where the user interrupted it. */
async function install(backend: InstalledBackend): Promise<boolean> {
  const { signal, release } = stopOnSignals();
  try {
    const platform = `${process.platform}-${process.arch}`;
    const around = { clock: systemClock, platform, say, signal };
    if (backend === 'webgpu') await installWebGpu(around, tensorflowFolder());
    else {
      const indexUrl = () => pipIndexUrl(process.env, homedir());
      await showDownloads(process.stderr, (onProgress) => {
        const components = { ...around, fetch: proxiedFetch, env: process.env, indexUrl, onProgress };
        return installTensorFlow(components, backend, tensorflowFolder());
      });
    }
    return true;
  } catch (error) {
    if (!signal.aborted) throw error;
    process.stderr.write('murmur: interrupted; the next setup goes on with what is downloaded\n');
    return false;
  } finally {
    release();
  }
}

/** A library that crashes takes its process along. */
async function checkInNewProcess(backend: InstalledBackend): Promise<void> {
  const { module, execArgv } = ownPeerCommand();
  const what = backend === 'tensorflow-gpu' ? ['tensorflow', '--gpu'] : [backend];
  const args = [...execArgv, module, 'setup', ...what, '--check'];
  const [status, signal] = await once(spawn(process.execPath, args, { stdio: 'inherit' }), 'close');
  if (signal !== null) throw unusable(backend, `it crashed when it was tried (${signal})`);
  process.exitCode = status;
}

/** Differentiates a small network on the backend and compares. */
async function check(backend: InstalledBackend | 'native'): Promise<void> {
  setTensorFlowEnvironment();
  const { GRADIENT_TOLERANCE, gradientError } = await import('../src/compute/gradient-check.ts');
  const { NoGpu } = await import('../src/compute/native-tensorflow.ts');
  const folder = tensorflowFolder();
  let where = '';
  const error = await gradientError(backend, folder).catch((problem) => {
    if (!(problem instanceof NoGpu)) throw problem;
    // As on the node of a cluster that people log in to: what was built can still be tried, on the processor.
    say(`warning: ${problem.message}`);
    where = ' on the processor';
    return gradientError('tensorflow', folder);
  });
  if (!(error <= GRADIENT_TOLERANCE)) throw unusable(backend, `its gradients are off by ${error.toExponential(1)}`);
  say(`${backend} works${where}: its gradients equal those of cpu to ${error.toExponential(0)}`);
}

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

function unusable(backend: string, problem: string): MurmurError {
  const hint = 'use --backend wasm, and please tell us';
  return new MurmurError({ code: 'BACKEND_UNAVAILABLE', backend, problem, hint });
}
