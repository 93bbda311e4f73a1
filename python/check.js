// Runs ruff, mypy and pytest for `npm test`. Unless MURMUR_PYTHON names an environment, it sets one up.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const folder = fileURLToPath(new URL('.', import.meta.url));
const chosen = process.env.MURMUR_PYTHON || ownEnvironment();
// The checks run in other folders, where a relative path would not resolve.
const python = /[/\\]/.test(chosen) ? resolve(chosen) : chosen;
const requirements = readFileSync(resolve(folder, 'requirements-dev.txt'), 'utf8').match(/^[\w-]+/gm);

/** Creates a virtual environment, and returns its Python. Without a recent Python, that does not exist. */
function ownEnvironment() {
  const home = resolve(folder, '.venv');
  const isWindows = process.platform === 'win32';
  const own = resolve(home, isWindows ? 'Scripts/python.exe' : 'bin/python');
  const create = 'import sys, venv; sys.version_info >= (3, 10) and venv.create(sys.argv[1], with_pip=True)';
  if (!existsSync(own)) spawnSync(isWindows ? 'python' : 'python3', ['-c', create, home], { stdio: 'inherit' });
  return own;
}

function install() {
  console.log(`Installing the packages of the Python tests into ${resolve(folder, '.venv')}, which takes several GB.`);
  spawnSync(python, ['-m', 'pip', 'install', '--quiet', '-r', 'requirements-dev.txt'], { cwd: folder, stdio: 'inherit' });
}

/** Returns what prevents the checks from running, or null. */
function obstacle() {
  const script = [
    'import sys, importlib.metadata as m',
    'print(*(name for name in sys.argv[1:] if not any(m.distributions(name=name))), sep=", ")',
  ].join('\n');
  const { status, stdout } = spawnSync(python, ['-c', script, ...requirements], { encoding: 'utf8' });
  if (status !== 0) return `${chosen} does not run`;
  return stdout.trim() === '' ? null : `${chosen} lacks ${stdout.trim()}`;
}

async function passes(cwd, ...args) {
  // Without huge pages, a step of a streamed model spends most of its time on page faults.
  const env = { GLIBC_TUNABLES: 'glibc.malloc.hugetlb=1', ...process.env };
  const [status] = await once(spawn(python, ['-m', ...args], { cwd, env, stdio: 'inherit' }), 'close');
  return status === 0;
}

if (!process.env.MURMUR_PYTHON && existsSync(python) && obstacle() !== null) install();
const problem = obstacle();
if (problem !== null) {
  const hint = 'install Python 3.10 or later, or set MURMUR_PYTHON to one that has python/requirements-dev.txt';
  console.log(`Skipped ruff, mypy and pytest, because ${problem}: ${hint}.`);
} else {
  const root = resolve(folder, '..');
  const results = await Promise.all([
    passes(root, 'ruff', 'check', '--quiet'),
    passes(root, 'ruff', 'format', '--check', '--quiet'),
    passes(folder, 'mypy', '--no-error-summary'),
    // The tests spend much of their time waiting for peers. Those in one file may share a port.
    passes(folder, 'pytest', '--numprocesses=2', '--dist=loadfile', ...process.argv.slice(2)),
  ]);
  const failed = ['ruff check', 'ruff format', 'mypy', 'pytest'].filter((_, index) => !results[index]);
  console.log(failed.length === 0 ? 'ruff, mypy and pytest passed.' : `Failed: ${failed.join(', ')}.`);
  process.exitCode = failed.length === 0 ? 0 : 1;
}
