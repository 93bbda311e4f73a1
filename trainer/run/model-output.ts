import { access, constants, mkdir, mkdtemp, readdir, rm, rmdir } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import type { SavedModel } from '../../peer/learner/hosted-learner.ts';
import { backUpIfChanged } from '../../runner/local/output-files.ts';
import { configError, isFailure, MurmurError } from '../../src/support/errors.ts';
import { formatBytes } from '../../src/support/format.ts';
import type { Warn } from '../../src/support/warnings.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { RESERVED_SUFFIX, ReservedFile } from '../../src/system/reserved-space.ts';
import { isSupervised } from '../../src/system/supervision.ts';
import { explainWriteError } from '../../src/system/write-errors.ts';

const DENSE_BITS = 32;
/** Space for the part of a model file that is not weights. */
const HEADER_BYTES = 2 ** 14;
const ELSEWHERE = 'choose another folder';

/** A peer's model file, whose space is reserved during training. */
export class ModelOutput {
  readonly #file: ReservedFile;
  readonly #state: string | null;

  /** @param state The peer's state folder, which takes the model if its own folder cannot. */
  constructor(folder: string, shard: number, state: string | null) {
    this.#file = new ReservedFile(resolve(folder, `${shard}.mur`));
    this.#state = state;
  }

  /**
   * Reserves space for the dense model, which an early stop would save, or else for the compressed one. Throws CONFIG_INVALID.
   *
   * @param bitsPerWeight See `ReplicaSize`.
   */
  async reserve(parameters: number, bitsPerWeight = DENSE_BITS): Promise<void> {
    const file = this.#file;
    // The positions of the unpruned weights take at most one bit per weight.
    const least = fileBytes(parameters, Math.min(DENSE_BITS, bitsPerWeight + 1));
    if ((await file.size()) >= least) return;
    try {
      await file.reserve(fileBytes(parameters, DENSE_BITS)).catch(() => file.reserve(least));
    } catch (error) {
      const { cause, hint } = explainWriteError(error, dirname(file.path), ELSEWHERE);
      throw configError('--models', `cannot reserve ${formatBytes(least)} for ${file.path} (${cause})`, hint);
    }
  }

  /**
   * If the file cannot be written, the model goes to another folder, and the result has a failure.
   *
   * @param warn Null if this peer has resumed, so that the model continues the one in the file.
   */
  async write(bytes: Uint8Array, warn: Warn | null): Promise<SavedModel> {
    const { path } = this.#file;
    try {
      await mkdir(dirname(path), { recursive: true });
      // A supervisor has a folder for this run alone.
      const kept = warn === null || isSupervised() ? null : await backUpIfChanged(path, bytes);
      if (kept !== null)
        warn?.('MODEL_KEPT', `this peer has not resumed the run that saved ${path}, so that model is kept as ${kept}`);
      await this.#file.write(bytes);
      return { file: path, replicaBytes: bytes.length };
    } catch (error) {
      const { cause, hint } = explainWriteError(error, dirname(path), ELSEWHERE);
      const file = await this.#rescue(bytes);
      const problem = `the model cannot be written (${isFailure(error) ? error.message : cause})`;
      const advice = file === null ? hint : `it is in ${file} instead, so move it to a safe place`;
      const failure = new MurmurError({ code: 'SAVE_FAILED', path, problem, hint: advice });
      return { file, replicaBytes: bytes.length, failure };
    }
  }

  async release(): Promise<void> {
    // The folder may have become unusable, which `write` reports.
    await this.#file.release().catch(() => {});
  }

  async #rescue(bytes: Uint8Array): Promise<string | null> {
    for (const parent of this.#state === null ? [tmpdir()] : [this.#state, tmpdir()]) {
      try {
        const file = join(await mkdtemp(join(parent, 'rescued-model-')), basename(this.#file.path));
        await nodeDisk.replace(file, bytes);
        return file;
      } catch {
        // The caller reports the first error.
      }
    }
    return null;
  }
}

/** Creates the folder of the models, and checks that it is writable. Throws CONFIG_INVALID. */
export async function prepareModelFolder(folder: string): Promise<void> {
  try {
    await mkdir(folder, { recursive: true });
    await access(folder, constants.W_OK);
  } catch (error) {
    const problem = `cannot write to ${folder} (${(error as NodeJS.ErrnoException).code})`;
    throw configError('--models', problem, 'choose a writable folder');
  }
}

/** Reserves space for all models of a local run before its peers start. If they do not fit, each peer tries for its own. */
export async function reserveModelFolder(folder: string, peers: number, parameters: number): Promise<void> {
  try {
    await mkdir(folder, { recursive: true });
    for (let shard = 0; shard < peers; shard++) await new ModelOutput(folder, shard, null).reserve(parameters);
  } catch {
    await releaseModelFolder(folder);
  }
}

/** Frees the space that no peer has used. */
export async function releaseModelFolder(folder: string): Promise<void> {
  const names = await readdir(folder).catch((): string[] => []);
  const unused = names.filter((name) => name.endsWith(RESERVED_SUFFIX));
  for (const name of unused) await rm(join(folder, name), { force: true });
  // This removes the folder only if it is empty.
  await rmdir(folder).catch(() => {});
}

function fileBytes(parameters: number, bitsPerWeight: number): number {
  return HEADER_BYTES + Math.ceil((bitsPerWeight * parameters) / 8);
}
