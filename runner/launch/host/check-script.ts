import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, resolve } from 'node:path';
import { quote } from 'shlex';
import { configError } from '../../../src/support/errors.ts';
import { statsOf } from '../../local/file-stamps.ts';
import { scriptIndexIn } from '../../local/script-index.ts';
import { type HostJob, pathFromHome, type ScriptProgram } from './protocol.ts';

/** What to do if a host lacks the command's program. */
const PROGRAM_HINTS: Readonly<Record<HostJob['on'], string>> = {
  ssh: 'ssh activates no virtual environment, so name the program by its path, such as .venv/bin/python',
  slurm: 'activate its environment before you launch, or name it by its path, such as .venv/bin/python',
  kubernetes: 'choose an --image that has it, or name it by its path there',
};
const FINDS_PACKAGE = 'import importlib.util as u; exit(u.find_spec("murmuration") is None)';

/** Returns the script's own folder on this host. Throws CONFIG_INVALID. */
export function workdirOf({ workdir, folder }: ScriptProgram, host: string): string {
  const path = workdir === null ? folder : pathFromHome(homedir(), workdir);
  if (statsOf(path)?.isDirectory()) return path;
  if (workdir === null) return homedir();
  throw configError('command', `${host} has no folder ${workdir}`, 'create it there, or change --workdir');
}

export function isPython(word: string): boolean {
  return /(^|\/)python[\d.]*$/.test(word);
}

/** Finds a program as a shell in that folder would. */
export function which(program: string, folder: string): string | undefined {
  const folders = program.includes('/') ? [''] : (process.env['PATH'] ?? '').split(delimiter);
  return folders.map((each) => resolve(folder, each, program)).find((path) => statsOf(path)?.isFile());
}

/** Returns the path of the command's program. Throws CONFIG_INVALID if this host lacks what the command needs. */
export function checkScript(command: readonly string[], folder: string, { host, on }: HostJob): string {
  const name = command[0]!;
  const program = which(name, folder);
  if (program === undefined)
    throw configError('command', `${host} has no program ${JSON.stringify(name)}`, PROGRAM_HINTS[on]);
  const script = scriptIndexIn(command);
  // Another program, such as a container's runtime, may look for the script elsewhere.
  const readsScript =
    script === 1 || (isPython(name) && script > 1 && command.slice(1, script).every((word) => word.startsWith('-')));
  if (readsScript && !existsSync(resolve(folder, command[script]!)))
    throw configError(
      'command',
      `${host} has no ${JSON.stringify(command[script])} in ${folder}`,
      on === 'ssh'
        ? 'add --copy, or pass its folder as --workdir'
        : 'launch from a folder that has it, and whose .gitignore does not list it',
    );
  return program;
}

/** Throws CONFIG_INVALID if the command's program is a Python that lacks the package. */
export function requirePythonPackage([name = '']: readonly string[], folder: string, { host, on }: HostJob): void {
  if (!isPython(name) || spawnSync(which(name, folder)!, ['-c', FINDS_PACKAGE], { cwd: folder }).status === 0) return;
  const install = `run ${quote(name)} -m pip install 'git+URL#subdirectory=python' there, with the URL from which you cloned Murmuration`;
  throw configError(
    'command',
    `${host} lacks the Python package in ${JSON.stringify(name)}`,
    name.includes('/') ? install : `${install}; ${PROGRAM_HINTS[on]}`,
  );
}

/** Line endings do not count, because git may convert them. */
export function sourceDigest(file: string): string {
  return createHash('sha256').update(readFileSync(file, 'latin1').replaceAll('\r\n', '\n')).digest('hex');
}
