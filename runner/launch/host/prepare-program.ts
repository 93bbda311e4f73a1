/** Checks that a host has what a job needs, before any peer starts. */

import { existsSync, lstatSync, realpathSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, dirname, join, relative, resolve, sep } from 'node:path';
import { configError } from '../../../src/support/errors.ts';
import { formatList } from '../../../src/support/format.ts';
import { dataDifference } from '../../local/data-fingerprint.ts';
import { localModules } from '../../local/local-modules.ts';
import { checkScript, requirePythonPackage, sourceDigest, workdirOf } from './check-script.ts';
import { FILES, type HostJob, pathFromHome, type ReadyHost, type ScriptProgram } from './protocol.ts';
import { importFromCopy, moduleOrigins, projectModules, runsPython, type ScriptPlace } from './python-imports.ts';
import { supplyPythonPackage } from './python-package.ts';
import { isEnvironment, unpackWorkingCopy } from './working-copy.ts';

export interface PreparedProgram extends Pick<ReadyHost, 'sources'> {
  readonly cwd: string;
  readonly warnings: readonly string[];
}

/** Unpacks the working copy, and sets the variables that the peers inherit. Throws CONFIG_INVALID. */
export async function prepareProgram(job: HostJob, signal: AbortSignal): Promise<PreparedProgram> {
  const { program, host, copies } = job;
  if (program.kind === 'trainer') {
    if (copies) unpackWorkingCopy(null);
    return { cwd: process.cwd(), sources: {}, warnings: checkInputs(job) };
  }
  const workdir = workdirOf(program, host);
  const kept = copies ? unpackWorkingCopy(workdir) : [];
  const cwd = copies ? resolve(FILES.work) : workdir;
  const bin = dirname(checkScript(program.command, cwd, job));
  if (isEnvironment(dirname(bin))) process.env['PATH'] = bin + delimiter + process.env['PATH'];
  const place = { command: program.command, cwd, host, signal };
  // Otherwise, `uv run` would install the copy into the host's own environment.
  const isLinked = lstatSync(join(cwd, '.venv'), { throwIfNoEntry: false })?.isSymbolicLink();
  if (copies && (isLinked || process.env['UV_PROJECT_ENVIRONMENT'])) process.env['UV_NO_SYNC'] = '1';
  await supplyPythonPackage(place);
  requirePythonPackage(program.command, cwd, job);
  if (!copies) return { cwd, sources: await importedSources(program, place), warnings: [] };
  const isChecked = !runsPython(program.command) || (await importFromCopy(place, workdir));
  const warnings = [
    ...(isChecked ? [] : [`cannot check which modules Python imports on ${host}`]),
    ...(kept.length === 0 ? [] : [`${host} keeps its own ${formatList(kept)}, which the script has changed there`]),
  ];
  return { cwd, sources: digestsOf(filesByName(program, cwd)), warnings };
}

/** Throws CONFIG_INVALID if an input is missing, and returns a warning for each one that differs from the launcher's. */
function checkInputs({ host, inputs }: HostJob): string[] {
  return inputs.flatMap(({ field, path, hint, fingerprint }) => {
    const file = path.startsWith(`${FILES.work}/`) || path === FILES.work ? path : pathFromHome(homedir(), path);
    if (!existsSync(file)) throw configError(field, `${host} has no ${file}`, hint);
    const difference = fingerprint && dataDifference(fingerprint, file);
    return difference
      ? `the data on ${host} is not that of the launcher: ${difference}; update it, or send it with --copy`
      : [];
  });
}

/** Returns the digests of the files that the script would really load, wherever its project is installed. */
async function importedSources(program: ScriptProgram, place: ScriptPlace): Promise<PreparedProgram['sources']> {
  const { cwd } = place;
  const moduleOf = (name: string) => /^(?:src\/)?(\w+)(\.py$|\/.*\.py$)/.exec(name);
  const expected = program.sources.flatMap((name) => moduleOf(name)?.[1] ?? []);
  const names = new Set(runsPython(program.command) ? [...projectModules(cwd).keys(), ...expected] : []);
  const origins = names.size === 0 ? null : await moduleOrigins(place, names);
  const own = [...(origins?.values() ?? [])].flatMap(({ path, isLibrary }) => (isLibrary ? [] : dirname(path)));
  const realCwd = realpathSync(cwd);
  const roots = own.flatMap((root) => (root.startsWith(realCwd + sep) ? join(cwd, relative(realCwd, root)) : []));
  const files = filesByName(program, cwd, roots);
  const scripts = program.command.map((word) => relative(cwd, resolve(cwd, word)));
  for (const name of new Set([...files.keys(), ...program.sources])) {
    const [, module = '', rest = ''] = moduleOf(name) ?? [];
    const origin = scripts.includes(name) ? undefined : origins?.get(module);
    const imported = origin && (rest === '.py' ? origin.path : origin.path + rest);
    if (imported?.endsWith('.py') && existsSync(imported)) files.set(name, imported);
  }
  return digestsOf(files);
}

/** Returns the script and its local modules, by the names that they have on the launcher. */
function filesByName(
  { command, folder }: ScriptProgram,
  cwd: string,
  roots: readonly string[] = [],
): Map<string, string> {
  const isBesideAbsolutePath = (file: string) =>
    command.some((word) => word.startsWith('/') && /\.\w+$/.test(word) && file.startsWith(`${dirname(word)}/`));
  return new Map(
    localModules(command, cwd, roots).map((file) => [relative(isBesideAbsolutePath(file) ? folder : cwd, file), file]),
  );
}

function digestsOf(files: ReadonlyMap<string, string>): PreparedProgram['sources'] {
  return Object.fromEntries([...files].map(([name, file]) => [name, sourceDigest(file)]));
}
