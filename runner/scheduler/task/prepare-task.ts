import { accessSync, constants, existsSync, readFileSync, rmSync } from 'node:fs';
import { availableParallelism, homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { unpackArchive } from '../../launch/host/archive.ts';
import type { JournaledPeerInit } from '../../launch/host/journaled-peer.ts';
import { type PreparedProgram, prepareProgram } from '../../launch/host/prepare-program.ts';
import { FILES } from '../../launch/host/protocol.ts';
import { localPlace } from '../../local/launcher-environment.ts';
import { withLock } from '../../local/locks.ts';
import type { TaskJob } from './task-job.ts';

/** Unpacks the inputs unless another process has, checks the program, and sets its variables. Throws CONFIG_INVALID. */
export function prepareTask(job: TaskJob, signal: AbortSignal): Promise<PreparedProgram> {
  if (job.on === 'kubernetes') provideUser();
  const prepare = () => {
    if (existsSync(FILES.package)) {
      rmSync(FILES.installed, { recursive: true, force: true });
      unpackArchive(FILES.package, FILES.installed);
      rmSync(FILES.package);
    }
    return prepareProgram(job, signal);
  };
  return [FILES.package, FILES.copy].some(existsSync) ? withLock(FILES.unpacking, prepare) : prepare();
}

/** Sets the variables of `--env`. */
export function loadVariables({ secrets }: TaskJob): void {
  Object.assign(process.env, JSON.parse(readFileSync(join(secrets, FILES.variables), 'utf8')));
}

/** Returns the cores of this task. Slurm does not bind its tasks to their cores on every cluster. */
export function coresOfTask(): number {
  return Math.min(availableParallelism(), Number(process.env['SLURM_CPUS_PER_TASK']) || Number.POSITIVE_INFINITY);
}

/** Returns this task's place among those that see the same GPUs. */
export function placeOfTask({ on }: TaskJob): Pick<JournaledPeerInit, 'localRank' | 'localSize'> {
  if (on !== 'slurm' || process.env['SLURM_GPUS_PER_TASK']) return { localRank: 0, localSize: 1 };
  const { localRank, localSize } = localPlace(process.env);
  return { localRank, localSize: localSize ?? 1 };
}

/** A pod's user is unknown to most images, but libraries need its name and a home folder for their caches. */
function provideUser(): void {
  process.env['USER'] ??= 'murmuration';
  try {
    accessSync(homedir(), constants.W_OK);
  } catch {
    process.env['HOME'] = tmpdir();
  }
}
