import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { MAX_PEERS } from '../../src/config/swarm-config.ts';
import { configError } from '../../src/support/errors.ts';
import { tryOrNull } from '../../src/support/try-or-null.ts';
import { namesIn, statsOf } from '../local/file-stamps.ts';
import { withLock } from '../local/locks.ts';
import { jsonIn } from '../results/logs/read-log.ts';

export const RECORD_FILE = 'launch.json';
export const RECORD_VERSION = 2;
/** Holds the launcher's process ID until it has started the peers of all hosts, or submitted the job. */
export const LAUNCHING_FILE = '.launching';
/** A launcher that has not touched that file for this long is dead, whatever process has its ID now. */
const STALE_MS = 60_000;
/** The path of a run's folder on a host. It is checked, because the folder is deleted recursively. */
export const HOST_FOLDER = /^\/(.*\/)?murmuration-[\da-f]{12}-\d+$/;

const commonFields = {
  version: z.literal(RECORD_VERSION),
  /** It names the journals, because a resumed run shares its remote folders with this one. */
  id: z.string().regex(/^[\da-f]{12}$/),
  kind: z.enum(['trainer', 'script']),
  target: z.object({ metric: z.string(), value: z.number(), better: z.enum(['lower', 'higher']) }).nullable(),
  timeoutSeconds: z.number().gt(0),
  /** Whether the remote folders are those of an earlier launch. */
  isResumed: z.boolean(),
  /** The launcher's working folder and its arguments, without any secret. */
  cwd: z.string(),
  args: z.array(z.string()),
};
const remoteFolder = z.string().regex(HOST_FOLDER);
/** Such a name becomes an argument of ssh or kubectl, so it must not look like an option. */
const name = z.string().regex(/^[^-]/);

const sshSchema = z.object({
  ...commonFields,
  on: z.literal('ssh'),
  ssh: z.string(),
  /** The user's own state folder, if any. */
  state: z.string().nullable(),
  hosts: z
    .array(z.object({ name, folder: remoteFolder, shards: z.array(z.int().min(0).max(MAX_PEERS)).min(1) }))
    .min(1),
});

const jobFields = {
  ...commonFields,
  peers: z.int().min(1).max(MAX_PEERS),
  /** The folder that all peers share. */
  folder: remoteFolder,
  /** Whether the user submits the job. */
  isDryRun: z.boolean(),
};

const slurmSchema = z.object({
  ...jobFields,
  on: z.literal('slurm'),
  /** Null if this machine has Slurm's commands. */
  login: z.object({ host: name, ssh: z.string() }).nullable(),
});

const kubernetesSchema = z.object({
  ...jobFields,
  on: z.literal('kubernetes'),
  /** Null inside a pod, where kubectl has no configuration. */
  context: z.string().nullable(),
  namespace: name,
  /** The name of the Job and of its Secret. */
  name,
  /** The volume claim that has been created for the run, or null if its folder is on a volume of the user. */
  claim: name.nullable(),
  /** A Job whose pod gives access to the folder while no peer runs. */
  filesJob: z.record(z.string(), z.unknown()),
});

/** Version 1 had only launches over ssh. */
const firstVersionSchema = sshSchema
  .omit({ on: true })
  .extend({ version: z.literal(1) })
  .transform((record): SshRecord => ({ ...record, version: RECORD_VERSION, on: 'ssh' }));

const recordSchema = z.union([sshSchema, slurmSchema, kubernetesSchema, firstVersionSchema]);

export type SshRecord = z.output<typeof sshSchema>;
export type SlurmRecord = z.output<typeof slurmSchema>;
export type KubernetesRecord = z.output<typeof kubernetesSchema>;
export type JobRecord = SlurmRecord | KubernetesRecord;
/** What any process needs to find a launch again. */
export type LaunchRecord = SshRecord | JobRecord;
/** The fields that every kind of launch has. */
export type CommonRecord = Pick<LaunchRecord, keyof typeof commonFields>;

/** Throws CONFIG_INVALID. */
export async function readLaunchRecord(folder: string): Promise<LaunchRecord> {
  const text = await readFile(join(folder, RECORD_FILE), 'utf8').catch(() => null);
  if (text === null)
    throw configError('run', `${folder} has no ${RECORD_FILE}`, 'pass the folder that murmur launch has printed');
  const record = recordSchema.safeParse(jsonIn(text)).data;
  if (record !== undefined) return record;
  throw configError(
    'run',
    `${join(folder, RECORD_FILE)} is damaged, or from a later version`,
    'use the murmur that launched the run',
  );
}

export function peerCountOf(record: LaunchRecord): number {
  return record.on === 'ssh' ? 1 + Math.max(...record.hosts.flatMap(({ shards }) => shards)) : record.peers;
}

/** Returns the hosts as the record has them now, or none if it cannot be read. */
export function recordedHosts(folder: string): SshRecord['hosts'] {
  const record = tryOrNull(() => recordSchema.parse(jsonIn(readFileSync(join(folder, RECORD_FILE), 'utf8'))));
  return record?.on === 'ssh' ? record.hosts : [];
}

/** Returns the working folder if it is that of a launch, or else the latest launch in `runs`. Throws CONFIG_INVALID. */
export function latestLaunch(): string {
  const runs = namesIn('runs').map((name) => join('runs', name));
  const latest = ['.', ...runs.sort((a, b) => launchedAt(b) - launchedAt(a))].find(launchedAt);
  if (latest !== undefined) return latest;
  throw configError('run', 'there is no launch here or in runs', 'pass the folder that murmur launch has printed');
}

/** Returns the latest launch beside this one that has continued its job's run, or else this one. Throws CONFIG_INVALID. */
export async function latestOfRun(folder: string): Promise<string> {
  const own = await readLaunchRecord(folder);
  if (own.on === 'ssh') return folder;
  const later = namesIn(join(folder, '..'))
    .map((name) => join(folder, '..', name))
    .filter((each) => launchedAt(each) > launchedAt(folder))
    .sort((a, b) => launchedAt(b) - launchedAt(a));
  for (const each of later) {
    const record = await readLaunchRecord(each).catch(() => null);
    if (record !== null && record.on !== 'ssh' && record.folder === own.folder) return each;
  }
  return folder;
}

/** Returns 0 for a folder without a launch. */
function launchedAt(folder: string): number {
  return statsOf(join(folder, RECORD_FILE))?.mtimeMs ?? 0;
}

export function randomLaunchId(): string {
  return randomBytes(6).toString('hex');
}

/** The index keeps folders apart if hosts share their home folder. See `HOST_FOLDER`. */
export function hostFolderName(id: string, index: number): string {
  return `murmuration-${id}-${index}`;
}

export function journalOf({ id }: Pick<LaunchRecord, 'id'>): string {
  return `${id}.journal`;
}

/** Runs an action that writes a launch's results, once no other command does. */
export function withLaunchLock<T>(folder: string, action: () => Promise<T>): Promise<T> {
  return withLock(join(folder, '.lock'), action);
}

/** Creates `LAUNCHING_FILE`, and keeps it fresh until it is removed. */
export function markLaunching(folder: string): void {
  const file = join(folder, LAUNCHING_FILE);
  writeFileSync(file, `${process.pid}`);
  const touch = () => {
    try {
      utimesSync(file, new Date(), new Date());
    } catch {
      clearInterval(timer);
    }
  };
  const timer = setInterval(touch, STALE_MS / 10).unref();
}

/**
 * Returns the state of a launcher in another process that has not started all peers: it is `starting` them, or has
 * `died`, so that the hosts wait in vain.
 */
export function otherLauncher(folder: string): 'starting' | 'died' | null {
  const file = join(folder, LAUNCHING_FILE);
  try {
    const pid = Number(readFileSync(file, 'utf8'));
    if (isOtherProcess(pid) && Date.now() - statSync(file).mtimeMs < STALE_MS) return 'starting';
    // The launcher may have removed the file and exited meanwhile.
    return pid !== process.pid && existsSync(file) ? 'died' : null;
  } catch {
    return null;
  }
}

function isOtherProcess(pid: number): boolean {
  return tryOrNull(() => pid > 0 && pid !== process.pid && process.kill(pid, 0)) ?? false;
}
