/** Asks a script's Python where it would import the project's modules from. An installed project may shadow its own files. */
import { execFile } from 'node:child_process';
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { basename, delimiter, dirname, join, relative, resolve, sep } from 'node:path';
import { configError } from '../../../src/support/errors.ts';
import { namesIn, statsOf } from '../../local/file-stamps.ts';
import { scriptIndexIn } from '../../local/script-index.ts';
import { isPython, which } from './check-script.ts';
import { isEnvironment } from './working-copy.ts';

/** `uv run` may have to create an environment first. */
const TIMEOUT_MS = 600_000;
/** Bounds for the search of modules, because the working folder may be a home folder. */
const MAX_DEPTH = 3;
const MAX_FOLDERS = 1_000;
/** Programs that only prepare an environment for the rest of their command. */
const WRAPPERS = ['uv', 'poetry', 'pdm', 'hatch', 'pipenv', 'pixi', 'conda', 'mamba', 'micromamba', 'env', 'nice'];
/** The Python package needs its built files, and many projects have the other names. */
const SKIPPED = ['murmuration', 'tests', 'test', 'setup', 'conftest'];
const MARK = 'murmur-imports ';

/** Finds top-level modules without running them. The project itself is no library, and neither is what pip has installed from a local folder. */
const PROBE = `
import sys
first = sys.path.pop(0) if sys.path[0] == "" else None
import importlib.metadata, importlib.util, json, os, re, site, sysconfig
request = json.loads(sys.argv[1])
folders = [sysconfig.get_path(name) for name in ("stdlib", "platstdlib", "purelib", "platlib")]
folders = tuple(os.path.realpath(each) + os.sep for each in [*folders, *site.getsitepackages(), site.getusersitepackages()])
normalized = lambda name: re.sub(r"[-_.]+", "_", name or "").lower()
local = {normalized(request["project"])}
for each in importlib.metadata.distributions():
    is_project = request["project"] and normalized(each.metadata["Name"]) == normalized(request["project"])
    if is_project or '"dir_info"' in (each.read_text("direct_url.json") or ""):
        local.update(file.parts[0].partition(".")[0] for file in each.files or [])
if first is not None:
    sys.path.insert(0, request["first"])
found = {}
for name in request["names"]:
    try:
        spec = importlib.util.find_spec(name)
    except Exception:
        continue
    places = [*(spec.submodule_search_locations or []), spec.origin] if spec else []
    for path in [os.path.realpath(each) for each in places if each and os.path.exists(each)][:1]:
        found[name] = {"path": path, "isLibrary": path.startswith(folders) and name not in local}
print("\\n${MARK}" + json.dumps(found))
`;

/** The file or folder from which Python imports a top-level module. */
export interface ModuleOrigin {
  readonly path: string;
  readonly isLibrary: boolean;
}

export interface ScriptPlace {
  readonly command: readonly string[];
  /** The folder in which it runs. */
  readonly cwd: string;
  readonly host: string;
  readonly signal: AbortSignal;
}

/** Returns the paths at which a project has each top-level module, the shallowest first. */
export function projectModules(root: string): Map<string, string[]> {
  const modules = new Map<string, string[]>();
  const folders = [{ folder: root, depth: 0 }];
  for (const { folder, depth } of folders) {
    for (const entry of namesIn(folder).filter((name) => !/^(\.|__)/.test(name))) {
      const path = join(folder, entry);
      const isFolder = statsOf(path)?.isDirectory() === true && !isEnvironment(path);
      const isPackage = isFolder && (basename(folder) === 'src' || existsSync(join(path, '__init__.py')));
      const name = isPackage ? entry : /^(.+)\.py$/.exec(entry)?.[1];
      if (name !== undefined && /^\w+$/.test(name) && !SKIPPED.includes(name)) modules.getOrInsert(name, []).push(path);
      const isSearched = isFolder && (!isPackage || entry === 'src') && depth < MAX_DEPTH;
      if (isSearched && folders.length < MAX_FOLDERS) folders.push({ folder: path, depth: depth + 1 });
    }
  }
  return modules;
}

/** Returns the origin of each module that Python finds, or null if the command has no Python that answers. */
export function moduleOrigins(
  { command, cwd, signal }: ScriptPlace,
  names: Iterable<string>,
): Promise<Map<string, ModuleOrigin> | null> {
  const [program, ...args] = interpreterOf(command, cwd);
  if (program === undefined) return Promise.resolve(null);
  const script = command[scriptIndexIn(command)];
  const first = script?.endsWith('.py') ? dirname(resolve(cwd, script)) : cwd;
  const request = JSON.stringify({ first, project: projectName(cwd), names: [...names] });
  return new Promise((done) => {
    const options = { cwd, signal, timeout: TIMEOUT_MS };
    execFile(program, [...args, '-c', PROBE, request], options, (_, stdout) => {
      const line = stdout.split('\n').findLast((each) => each.startsWith(MARK));
      done(line === undefined ? null : new Map(Object.entries(JSON.parse(line.slice(MARK.length)))));
    }).stdin?.end();
  });
}

/**
 * Makes Python import the project's modules from the working copy, by adding their folders to this process's PYTHONPATH.
 * Returns false if Python cannot be asked. Throws CONFIG_INVALID if a module would still come from elsewhere.
 *
 * @param workdir The host's own checkout.
 */
export async function importFromCopy(place: ScriptPlace, workdir: string): Promise<boolean> {
  const copy = realpathSync(place.cwd);
  const modules = projectModules(copy);
  const before = await moduleOrigins(place, modules.keys());
  if (before === null) return false;
  const shadowed = [...modules].flatMap(([name, paths]) => {
    const path = shadowedPath(before.get(name), paths, { copy, workdir: realpathSync(workdir) });
    return path === undefined ? [] : { name, path };
  });
  if (shadowed.length === 0) return true;
  const roots = new Set(shadowed.map(({ path }) => dirname(path)));
  process.env['PYTHONPATH'] = [...roots, process.env['PYTHONPATH']].filter(Boolean).join(delimiter);
  const after = await moduleOrigins(place, modules.keys());
  const refuse = (problem: string) =>
    configError('--copy', `on ${place.host}, ${problem}`, 'change that installation, or update it and omit --copy');
  for (const { name } of shadowed) {
    const path = after?.get(name)?.path;
    if (path !== undefined && isInside(copy, path)) continue;
    if (before.has(name)) throw refuse(`Python imports ${name} from ${before.get(name)!.path}, and not from the copy`);
  }
  for (const [name, { isLibrary }] of before) {
    if (isLibrary && !after?.get(name)?.isLibrary && !shadowed.some((each) => each.name === name))
      throw refuse(`importing ${shadowed[0]!.name} from the copy would hide the installed package ${name}`);
  }
  return true;
}

/** Returns the path in the copy that Python should use for a module, unless it does so or the module is another one. */
function shadowedPath(
  origin: ModuleOrigin | undefined,
  paths: readonly string[],
  { copy, workdir }: { readonly copy: string; readonly workdir: string },
): string | undefined {
  const inSource = paths.find(
    (path) => dirname(path) === join(copy, 'src') && !existsSync(join(copy, 'src/__init__.py')),
  );
  // `uv run` would have installed the project.
  if (origin === undefined) return process.env['UV_NO_SYNC'] ? inSource : undefined;
  if (origin.isLibrary || isInside(copy, origin.path)) return undefined;
  const isPackage = (path: string) => existsSync(join(path, '__init__.py'));
  const mirrored = paths.find((path) => relative(copy, path) === relative(workdir, origin.path));
  return mirrored ?? inSource ?? paths.find((path) => isPackage(path) || dirname(path) === copy);
}

/** Returns the name under which pip installs the project in a folder, or an empty string. */
function projectName(folder: string): string {
  const files = ['pyproject.toml', 'setup.cfg', 'setup.py'].map((name) => join(folder, name)).filter(existsSync);
  const nameIn = (file: string) => /(?:^|setup\()\s*name\s*=\s*["']?([\w.-]+)/m.exec(readFileSync(file, 'utf8'))?.[1];
  return files.map(nameIn).find(Boolean) ?? '';
}

function isInside(folder: string, path: string): boolean {
  return path.startsWith(folder + sep);
}

/** Returns the words that start the command's Python, or none if it does not seem to have one. */
export function interpreterOf(command: readonly string[], cwd: string): string[] {
  const index = command.findIndex(isPython);
  const isWrapped = WRAPPERS.includes(basename(command[0]!));
  if (index === 0 || (index > 0 && isWrapped)) {
    const end = command.findIndex((word, at) => at > index && !/^-[A-Za-z]+$/.test(word));
    // These options change where Python looks.
    const options = command
      .slice(index + 1, end < 0 ? undefined : end)
      .filter((word) => /^-[uBO]*[IEsSP][uBOIEsSP]*$/.test(word));
    return [...command.slice(0, index + 1), ...options];
  }
  if (!runsPython(command)) return [];
  if (isWrapped && command[1] === 'run') return [command[0]!, 'run', 'python'];
  // A program such as torchrun lies beside its Python.
  const beside = join(dirname(which(command[0]!, cwd) ?? '/'), 'python');
  const candidates = [
    ...(isEnvironment(resolve(beside, '../..')) ? [beside] : []),
    command[index],
    '.venv/bin/python',
    'python3',
  ];
  return candidates.flatMap((each) => (each && which(each, cwd)) || []).slice(0, 1);
}

/** Whether a command may start Python. */
export function runsPython(command: readonly string[]): boolean {
  return !/\.[cm]?[jt]s$/.test(command[scriptIndexIn(command)] ?? '');
}
