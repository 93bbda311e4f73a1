import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { configError } from '../../../src/support/errors.ts';
import { isPython } from './check-script.ts';
import { FILES } from './protocol.ts';
import { interpreterOf, moduleOrigins, type ScriptPlace } from './python-imports.ts';

/** What python/pyproject.toml requires, apart from Node. */
const REQUIREMENTS = `
import sys
assert sys.version_info >= (3, 12), "this is Python %d.%d" % sys.version_info[:2]
import filelock, numpy
`;

/**
 * Gives a Python without the package the one that the launcher has sent, if it has sent one. The sidecar then runs on this
 * process's Node. Throws CONFIG_INVALID if that Python cannot run it.
 */
export async function supplyPythonPackage(place: ScriptPlace): Promise<void> {
  if (!existsSync(join(FILES.installed, 'murmuration'))) return;
  const origins = await moduleOrigins(place, ['murmuration']);
  if (origins?.has('murmuration')) return;
  process.env['PYTHONPATH'] = [process.env['PYTHONPATH'], resolve(FILES.installed)].filter(Boolean).join(delimiter);
  process.env['MURMUR_NODE'] = process.execPath;
  const [python, ...args] = interpreterOf(place.command, place.cwd);
  // Another program, such as a shell script, may start another Python or none.
  if (origins === null || python === undefined || !place.command.some(isPython)) return;
  const { status, stderr } = spawnSync(python, [...args, '-c', REQUIREMENTS], { cwd: place.cwd, encoding: 'utf8' });
  if (status === 0) return;
  const problem = `the Python of ${place.host} cannot run Murmuration (${stderr.trim().split('\n').at(-1)})`;
  throw configError('command', problem, 'use Python 3.12 or later, with numpy and filelock');
}
