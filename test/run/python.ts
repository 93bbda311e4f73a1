import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Command, Lane } from './commands.ts';

const IS_WINDOWS = process.platform === 'win32';
const OWN_ENVIRONMENT = 'python/.venv';
const GIVEN = process.env['MURMUR_PYTHON'];
const CHOSEN = GIVEN || `${OWN_ENVIRONMENT}/${IS_WINDOWS ? 'Scripts/python.exe' : 'bin/python'}`;

/** The checks run in other folders, where a relative path would not resolve. */
export const PYTHON = /[/\\]/.test(CHOSEN) ? resolve(CHOSEN) : CHOSEN;

/** Installs the locked packages into a virtual environment, unless MURMUR_PYTHON names another. */
export function installation(requirements: 'core' | 'integration'): Lane {
  if (GIVEN) return [];
  const name = 'installing the Python packages (install Python 3.10 or later, or pass --skip-python)';
  const create = { name, argv: [IS_WINDOWS ? 'python' : 'python3', '-m', 'venv', OWN_ENVIRONMENT] };
  const files = ['-r', `python/requirements/${requirements}.txt`, '-c', 'python/requirements/constraints.txt'];
  const install = { name, argv: [PYTHON, '-m', 'pip', 'install', '--quiet', '--disable-pip-version-check', ...files] };
  if (existsSync(PYTHON)) return [install];
  console.log(`Installing PyTorch and the other test packages into ${OWN_ENVIRONMENT}, which takes several GB.`);
  return [create, install];
}

export const PYTHON_LINTERS: Lane = [
  { name: 'ruff check', argv: [PYTHON, '-m', 'ruff', 'check', '--quiet'] },
  { name: 'ruff format', argv: [PYTHON, '-m', 'ruff', 'format', '--check', '--quiet'] },
  { name: 'mypy', argv: [PYTHON, '-m', 'mypy', '--no-error-summary'], cwd: 'python' },
];

export function pytest(suites: readonly string[], allowsSkips: boolean): Command[] {
  const [hasCore, hasIntegration] = [suites.includes('core'), suites.includes('integration')];
  if (!hasCore && !hasIntegration) return [];
  // The tests spend much of their time waiting for peers. Those in one file may share a port.
  const argv = [PYTHON, '-m', 'pytest', 'tests', '--numprocesses=2', '--dist=loadfile'];
  if (!hasIntegration) argv.push('--ignore=tests/integration', '-m', 'not integration');
  if (!hasCore) argv.push('-m', 'integration');
  if (allowsSkips) argv.push('--allow-skips');
  // Without huge pages, a step of a large model spends most of its time on page faults.
  return [{ name: 'pytest', argv, cwd: 'python', env: { GLIBC_TUNABLES: 'glibc.malloc.hugetlb=1' } }];
}
