/** What the launcher needs from Slurm or Kubernetes. */
import type { CommonRecord, JobRecord } from '../launch/launch-record.ts';
import type { Files } from '../launch/remote-folder.ts';
import type { Shell } from '../launch/shell.ts';

/** What a dry run may leave in the run's local folder, for the user to send. */
export const DRY_RUN_FILES = { secret: 'secret.json', inputs: 'inputs.tar.gz' } as const;

export interface JobState {
  /** A job is `absent` before it is submitted, and once the scheduler has forgotten it. */
  readonly phase: 'absent' | 'queued' | 'running' | 'ended';
  /** In the scheduler's words, why some of its tasks do not run, or how it has ended. */
  readonly reason: string | null;
  /** A shell that sees the run's folder, if one is at hand. */
  readonly shell: Shell | null;
}

/** Controls the job of one launch. Each method throws CONFIG_INVALID or PEER_FAILED if the scheduler refuses. */
export interface Scheduler {
  state(): Promise<JobState>;
  /** Whether the job of any launch is queued or runs in the run's folder. */
  isFolderInUse(): Promise<boolean>;
  /** Returns a shell that sees the run's folder while no task runs, or null if its volume is gone. */
  openShell(notify: (line: string) => void, signal?: AbortSignal): Promise<Shell | null>;
  /** Releases what `openShell` has created. */
  closeShell(): Promise<void>;
  /** Asks the scheduler to end the job. */
  cancel(): Promise<void>;
  /** Removes the secrets and what else remains of a job that has ended, apart from the run's folder. */
  release(): Promise<void>;
  /** Removes the run's folder. If anything has been uploaded, `openShell` has been called. */
  removeFolder(): Promise<void>;
  /** Says where the run's folder is, and how to remove it. */
  readonly folderLocation: string;
}

/** What each peer gets. The scheduler's own options can ask for more. */
export interface Resources {
  readonly cpus?: number | undefined;
  readonly memoryMiB?: number | undefined;
  readonly gpus?: number | undefined;
}

export interface JobRequest {
  readonly record: CommonRecord & Pick<JobRecord, 'peers' | 'isDryRun'>;
  readonly name: string;
  readonly resources: Resources;
  readonly maxRestarts: number;
  /** `FILES.key` and `FILES.variables`. */
  readonly secrets: Files;
  /** The parent of the run's folder, if the user has chosen one. */
  readonly scratch: string | null;
  /** The launch whose folder this one continues in. */
  readonly resumed: JobRecord | null;
}

/** A job that has passed the scheduler's checks, and has not been submitted. */
export interface Submission {
  readonly record: JobRecord;
  /** What messages call the place where the tasks run, and what to do if it has no Node. */
  readonly host: string;
  readonly nodeHint: string;
  /** The folder in which a task finds the secrets. */
  readonly secretsFolder: string;
  /** What the run's folder needs besides the inputs. */
  readonly files: Files;
  /** Creates what must exist before the inputs are uploaded. */
  createStorage(): Promise<void>;
  /** Returns the scheduler's name for the job. */
  submit(): Promise<string>;
  /** Whether a dry run uploads the inputs. Otherwise, `describe` saves them for the user to send. */
  readonly uploadsInDryRun: boolean;
  /** Returns what `submit` would send, and the commands that send it. It may write files to the local folder. */
  describe(localFolder: string, inputs: Files): Promise<{ readonly text: string; readonly steps: readonly string[] }>;
}
