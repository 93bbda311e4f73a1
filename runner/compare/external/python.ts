import { spawn, spawnSync } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { MurmurError } from '../../../src/support/errors.ts';
import { KEPT_STDERR_BYTES } from '../../local/peer-process.ts';
import type { PeerPlace } from '../../local/swarm.ts';

/** Another one than `python3` where `MURMUR_PYTHON` names it. */
const python = () => process.env['MURMUR_PYTHON'] ?? 'python3';

/** Throws CONFIG_INVALID where Python cannot load all of these packages. */
export function requirePackages(names: readonly string[]): void {
  const { error, status, stderr } = spawnSync(python(), ['-c', `import ${names.join(', ')}`], { encoding: 'utf8' });
  if (error === undefined && status === 0) return;
  const problem = `${python()} cannot load ${names.join(' and ')} (${error?.message ?? lastLine(stderr)})`;
  const hint = `run ${python()} -m pip install ${names.join(' ')}, or have MURMUR_PYTHON name a Python that has them`;
  throw new MurmurError({ code: 'CONFIG_INVALID', field: '--external', problem, hint });
}

export interface PythonProcess {
  /** Resolves when it has ended, with what it said last where it failed. */
  readonly ended: Promise<string | null>;
  /** Ends it with all that it has started. */
  kill(): void;
}

/** Runs `train.py`; it ends with this process, too. */
export function startTraining(
  args: readonly string[],
  place: PeerPlace | null,
  onLine: (line: string) => void,
): PythonProcess {
  const program = fileURLToPath(new URL('./train.py', import.meta.url));
  const [command, ...others] = [...(place?.before ?? []), python(), program, ...args];
  const ownLine = process.platform === 'darwin' ? 'lo0' : 'lo';
  const env = { ...process.env, GLOO_SOCKET_IFNAME: place === null ? ownLine : 'eth0', OMP_NUM_THREADS: '1' };
  // A group of its own: hivemind starts others.
  const child = spawn(command!, others, { env, detached: true, stdio: ['pipe', 'pipe', 'pipe'] });
  createInterface({ input: child.stdout }).on('line', onLine);
  let told = '';
  child.stderr.on('data', (chunk) => {
    told = `${told}${chunk}`.slice(-KEPT_STDERR_BYTES);
  });
  const ended = new Promise<string | null>((resolve) => {
    child.once('error', ({ message }) => resolve(message));
    child.once('close', (code) => resolve(code === 0 ? null : lastLine(told)));
  });
  const kill = () => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
    } catch {
      // All of them have gone.
    }
  };
  return { ended, kill };
}

function lastLine(text: string): string {
  return text.trim().split('\n').at(-1) || 'it said nothing';
}
