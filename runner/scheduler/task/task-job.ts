import type { HostJob, Invocation } from '../../launch/host/protocol.ts';

/** What the tasks of a job read from `FILES.job`. Its `journal` is the folder of the launch's journals and task states. */
export interface TaskJob extends HostJob {
  /** By rank. */
  readonly invocations: readonly Invocation[];
  readonly relays: readonly string[];
  readonly maxRequeues: number;
  /** The folder with `FILES.key` and `FILES.variables`. */
  readonly secrets: string;
}

/** The exit codes of a task, from which the scheduler learns whether to start it again. */
export const TASK_EXIT = {
  /** Its peer has finished, or is not needed any more. */
  done: 0,
  crashed: 1,
  /** It has used up its restarts or its requeues. */
  givenUp: 2,
  /** Training cannot start, so the whole job has failed. */
  aborted: 3,
  /** The scheduler has stopped it. This is EX_TEMPFAIL of sysexits.h. */
  interrupted: 75,
} as const;

/** Files in a launch's folder that end all its tasks. The launcher creates the first, and a task the second. */
export const MARKERS = { stop: 'stop', aborted: 'aborted' } as const;

export function launchFolderName(id: string): string {
  return `launch-${id}`;
}

export function launchFolderOf({ folder, id }: { readonly folder: string; readonly id: string }): string {
  return `${folder}/${launchFolderName(id)}`;
}
