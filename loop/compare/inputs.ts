import { spawnSync } from 'node:child_process';
import { fstatSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { basename, delimiter, dirname, isAbsolute, resolve } from 'node:path';
import { fileStamps, namesIn, statsOf } from '../../runner/local/file-stamps.ts';
import { localModules, MAX_SOURCE_BYTES } from '../../runner/local/local-modules.ts';
import type { ScriptScenario } from '../script/script-scenario.ts';
import { isStrategyFile } from '../script/strategies.ts';
import { OUTPUTS_FOLDER, readOutputs, recordOutputs } from './script-outputs.ts';

const SKIPPED_FOLDER = /^(\.git|node_modules|__pycache__|\.\w+_cache)$/;
/** These mark an environment, a run and a comparison. */
const SKIPPED_MARKS = ['pyvenv.cfg', 'conda-meta', 'events.jsonl', 'compare.json', OUTPUTS_FOLDER];
const LOG_FILE = /\.(log|out|err|swp)$/;
const CONFIG_FILE = /\.(ya?ml|toml|json|ini|cfg)$/;
/** Variables that matter even if the script does not name them. Processes that share a comparison may use different GPUs. */
const VARIABLES = /^(MURMUR_|OMP_|CUDA_(?!VISIBLE_DEVICES$)|PYTHON|KERAS_|XLA_)/;
/** A path that leads out of the working folder, but not to a folder of the system as a whole. */
const OUTSIDE_PATH = /^((\.\.|~|[A-Z]:)[/\\]\w|\/(?!(proc|sys|dev)\b|(tmp|usr|bin|lib|etc|var|run|home)\/?$)\w)/;
const PYTHON_TIMEOUT_MS = 30_000;

/** The fields of a scenario that may name files. */
export type ScriptCode = Pick<ScriptScenario, 'command' | 'strategy' | 'parameters'>;

/** Tracks what a script's results may depend on. See docs/concepts/time-to-target.md. */
export class ScriptInputs {
  /** Whether the run has written any file. */
  hasOutputs = false;
  /** Whether a file that counted as an input has changed during the run. The user may have edited it. */
  haveChanged = false;
  readonly #folder: string;
  readonly #sources: readonly string[];
  readonly #paths: readonly string[];
  readonly #environment: unknown;
  /** The files before the run, or null if there are too many. */
  readonly #stamps: Map<string, string> | null;
  /** Those that no run has written. An output counts as an input again once something else changes it. */
  readonly #inputs: Map<string, string>;

  /** @param folder That of the comparison. */
  constructor({ command, strategy, parameters }: ScriptCode, folder: string) {
    this.#folder = resolve(folder);
    const programs = isStrategyFile(strategy) ? [command, ['python', strategy]] : [command];
    this.#sources = programs.flatMap((program) => localModules(program, process.cwd()));
    const texts = Object.values(parameters).filter((value) => typeof value === 'string');
    const args = [...command.slice(1).map((word) => word.replace(/^[\w.-]+=/, '')), ...texts];
    const text = [...this.#sources, ...args.filter((word) => CONFIG_FILE.test(word))].map(smallText).join('\n');
    const words = new Set(text.match(/\w+/g));
    const variables = Object.entries(process.env).filter(
      ([name]) => VARIABLES.test(name) || (name !== '_' && words.has(name)),
    );
    const values = variables.flatMap(([name, value]) => (VARIABLES.test(name) ? [] : value!));
    const literals = [...text.split(/['"`\n]/), ...text.split(/\s/), ...values].filter((word) =>
      OUTSIDE_PATH.test(word),
    );
    const folders = ['.', ...this.#sources.map(dirname), ...(process.env['PYTHONPATH']?.split(delimiter) ?? [])];
    this.#paths = [...folders, ...args, ...literals].map((path) => path.replace(/^~/, homedir()));
    this.#environment = [Object.fromEntries(variables), packagesOf(command)];
    // The run of another process may start or end during the scan.
    const earlier = readOutputs(this.#folder);
    this.#stamps = this.#scan();
    const later = readOutputs(this.#folder);
    const isInput = ([path, stamp]: [string, string]) =>
      this.#sources.includes(path) || !(earlier(path, stamp) || later(path, stamp));
    this.#inputs = new Map([...(this.#stamps ?? [])].filter(isInput));
  }

  /** A value that changes whenever an input does, or null if there are too many files to know. */
  get fingerprint(): unknown {
    return this.#stamps && [this.#environment, Object.fromEntries(this.#inputs)];
  }

  /** Makes a run, and records the files that it writes, even if it fails. */
  watch<T>(run: () => Promise<T>): Promise<T> {
    return recordOutputs(this.#folder, run, () => {
      const written = [...((this.#stamps && this.#scan()) ?? [])].filter(
        ([path, stamp]) => this.#stamps!.get(path) !== stamp && !this.#sources.includes(path),
      );
      for (const [path] of written) if (this.#inputs.delete(path)) this.haveChanged = true;
      this.hasOutputs = written.length > 0;
      return written;
    });
  }

  #scan(): Map<string, string> | null {
    const stamps = fileStamps(
      this.#paths,
      (path, names) =>
        path === this.#folder ||
        SKIPPED_FOLDER.test(basename(path)) ||
        SKIPPED_MARKS.some((mark) => names.includes(mark)),
    );
    const redirected = [1, 2].map((fd) => fstatSync(fd)).filter((stats) => stats.isFile());
    const isLog = (path: string) =>
      (LOG_FILE.test(path) && !this.#paths.some((named) => resolve(named) === path)) ||
      redirected.some(({ ino }) => ino === statsOf(path)?.ino);
    return stamps && new Map([...stamps].filter(([path]) => !isLog(path)));
  }
}

function smallText(file: string): string {
  const stats = statsOf(file);
  return stats?.isFile() && stats.size <= MAX_SOURCE_BYTES ? readFileSync(file, 'utf8') : '';
}

/** Returns the installed Python packages with their versions. */
function packagesOf(command: readonly string[]): string[] {
  const python =
    command.find((word) => /^python[\d.]*(\.exe)?$/.test(basename(word))) ??
    (command.some((word) => word.endsWith('.py')) ? 'python3' : null);
  if (python === null) return [];
  const { stdout } = spawnSync(python, ['-c', 'import sys; print(sys.version, *sys.path, sep="\\n")'], {
    encoding: 'utf8',
    timeout: PYTHON_TIMEOUT_MS,
  });
  const [version = '', ...paths] = (stdout ?? '').split(/\r?\n/);
  return [
    version,
    ...paths
      .filter(isAbsolute)
      .flatMap(namesIn)
      .filter((name) => name.endsWith('-info')),
  ];
}
