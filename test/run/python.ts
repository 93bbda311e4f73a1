import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { WEBGPU_ENV } from './backends.ts';
import type { Command, Lane } from './commands.ts';
import { filterOf, SUITES, type Suite } from './suites.ts';

const IS_WINDOWS = process.platform === 'win32';
const OWN_ENVIRONMENT = 'python/.venv';
const GIVEN = process.env['MURMUR_PYTHON'];
const CHOSEN = GIVEN || `${OWN_ENVIRONMENT}/${IS_WINDOWS ? 'Scripts/python.exe' : 'bin/python'}`;

/** The checks run in other folders, where a relative path would not resolve. */
export const PYTHON = /[/\\]/.test(CHOSEN) ? resolve(CHOSEN) : CHOSEN;

export function needsPython(suite: Suite): boolean {
  return SUITES.indexOf(suite) >= SUITES.indexOf('python');
}

/** Installs the locked packages into a virtual environment, unless MURMUR_PYTHON names another. */
export function pythonInstallation(suites: readonly Suite[]): Lane {
  if (GIVEN || !suites.some(needsPython)) return [];
  const requirements = suites.includes('frameworks') || suites.includes('gpu') ? 'frameworks' : 'pytorch';
  const name = 'installing the Python packages (install Python 3.14 or later, or pass --skip-python)';
  const create = { name, argv: [IS_WINDOWS ? 'python' : 'python3', '-m', 'venv', OWN_ENVIRONMENT] };
  const files = ['-r', `python/requirements/${requirements}.txt`, '-c', 'python/requirements/constraints.txt'];
  const options = ['--quiet', '--no-compile', '--disable-pip-version-check'];
  const install = { name, argv: [PYTHON, '-m', 'pip', 'install', ...options, ...files] };
  if (existsSync(PYTHON)) return [install];
  console.log(`Installing PyTorch and the other test packages into ${OWN_ENVIRONMENT}, which takes several GB.`);
  return [create, install];
}

export const PYTHON_LINTERS: Lane = [
  { name: 'ruff check', argv: [PYTHON, '-m', 'ruff', 'check', '--quiet'] },
  { name: 'ruff format', argv: [PYTHON, '-m', 'ruff', 'format', '--check', '--quiet'] },
  { name: 'mypy', argv: [PYTHON, '-m', 'mypy', '--no-error-summary'], cwd: 'python' },
];

export const RELEASE: Command = { name: 'python/release.py', argv: [PYTHON, 'python/release.py', '--no-build'] };

/** It has a configuration of its own, because it also runs on hosts without a clone. */
export const GPU_SUITE: Command = {
  name: 'pytest gpu/suite',
  argv: [PYTHON, '-m', 'pytest', 'gpu/suite'],
  cwd: 'python',
  env: WEBGPU_ENV,
};

export function pytest(suites: readonly Suite[], allowsSkips: boolean): Lane {
  const selected = suites.filter((suite) => needsPython(suite) && suite !== 'gpu');
  if (selected.length === 0) return [];
  // The tests spend much of their time waiting for peers.
  const argv = [PYTHON, '-m', 'pytest', 'tests', '--numprocesses=2', '--dist=loadfile'];
  argv.push('-m', filterOf(selected, 'python'));
  if (!selected.includes('frameworks')) argv.push('--ignore=tests/frameworks');
  if (allowsSkips) argv.push('--allow-skips');
  // Without huge pages, a step of a large model spends most of its time on page faults.
  return [{ name: 'pytest', argv, cwd: 'python', env: { GLIBC_TUNABLES: 'glibc.malloc.hugetlb=1' } }];
}
