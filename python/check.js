// Runs ruff, mypy and pytest for `npm test`, or says that they were skipped.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const folder = fileURLToPath(new URL('.', import.meta.url));
const chosen = process.env.MURMUR_PYTHON || 'python3';
// The checks run in other folders, where a relative path would not resolve.
const python = /[/\\]/.test(chosen) ? resolve(chosen) : chosen;
const requirements = readFileSync(resolve(folder, 'requirements-dev.txt'), 'utf8').match(/^[\w-]+/gm);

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
  const [status] = await once(spawn(python, ['-m', ...args], { cwd, stdio: 'inherit' }), 'close');
  return status === 0;
}

const problem = obstacle();
if (problem !== null) {
  const hint = 'run "pip install -r python/requirements-dev.txt" and set MURMUR_PYTHON to that Python';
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
