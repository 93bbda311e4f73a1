import { spawn, spawnSync } from 'node:child_process';
import { createInterface } from 'node:readline';
import { KEPT_STDERR_BYTES } from '../../../runner/local/supervised-peer.ts';
import { MurmurError } from '../../../src/support/errors.ts';
import type { PeerPlace } from '../../run/local-swarm.ts';

/** The Python interpreter: `MURMUR_PYTHON` if it is set, otherwise `python3`. */
const python = () => process.env['MURMUR_PYTHON'] ?? 'python3';

/** Throws CONFIG_INVALID unless Python can find all of these packages. */
export function requirePackages(names: readonly string[]): void {
  // Import only a missing package, for its error message. hivemind may not import until `train.py` has prepared PyTorch.
  const check = `from importlib.util import find_spec\nfor name in ${JSON.stringify(names)}: find_spec(name) or __import__(name)`;
  const { error, status, stderr } = spawnSync(python(), ['-c', check], { encoding: 'utf8' });
  if (error === undefined && status === 0) return;
  const problem = `${python()} cannot import ${names.join(' and ')} (${error?.message ?? lastLine(stderr)})`;
  const hint = `run ${python()} -m pip install ${names.join(' ')}, or set MURMUR_PYTHON to another interpreter`;
  throw new MurmurError({ code: 'CONFIG_INVALID', field: '--external', problem, hint });
}

export interface PythonProcess {
  /** Resolves on exit: with null on success, otherwise with the last line of standard error. */
  readonly ended: Promise<string | null>;
  /** Kills the process and all of its children. */
  kill(): void;
}

/**
 * Starts one process of a training script. Its standard input closes if this process exits.
 *
 * @param args the script and its arguments
 * @param variables additional environment variables
 */
export function startTraining(
  args: readonly string[],
  place: PeerPlace | null,
  onLine: (line: string) => void,
  variables: NodeJS.ProcessEnv = {},
): PythonProcess {
  const [command, ...others] = [...(place?.before ?? []), python(), ...args];
  const loopback = process.platform === 'darwin' ? 'lo0' : 'lo';
  const env = {
    ...process.env,
    GLOO_SOCKET_IFNAME: place === null ? loopback : 'eth0',
    OMP_NUM_THREADS: '1',
    ...variables,
  };
  // Use a separate process group, so that `kill` also reaches the subprocesses that hivemind starts.
  const child = spawn(command!, others, { env, detached: true, stdio: ['pipe', 'pipe', 'pipe'] });
  createInterface({ input: child.stdout }).on('line', onLine);
  let stderrTail = '';
  child.stderr.on('data', (chunk) => {
    stderrTail = `${stderrTail}${chunk}`.slice(-KEPT_STDERR_BYTES);
  });
  const ended = new Promise<string | null>((resolve) => {
    child.once('error', ({ message }) => resolve(message));
    child.once('close', (code) => resolve(code === 0 ? null : lastLine(stderrTail)));
  });
  const kill = () => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
    } catch {
      // The process group has already exited.
    }
  };
  return { ended, kill };
}

function lastLine(text: string): string {
  return text.trim().split('\n').at(-1) || 'no error message';
}
