import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { MAX_PEERS } from '../../src/config/swarm-config.ts';
import { configError } from '../../src/support/errors.ts';
import { namesIn, statsOf } from '../local/file-stamps.ts';
import { withLock } from '../local/locks.ts';
import { jsonIn } from '../results/logs/read-log.ts';

export const RECORD_FILE = 'launch.json';
export const RECORD_VERSION = 1;
/** Holds the launcher's process ID until it has started the peers of all hosts. */
export const LAUNCHING_FILE = '.launching';
/** A launcher that has not touched that file for this long is dead, whatever process has its ID now. */
const STALE_MS = 60_000;
/** The path of a run's folder on a host. It is checked, because the folder is deleted recursively. */
export const HOST_FOLDER = /^\/(.*\/)?murmuration-[\da-f]{12}-\d+$/;

const hostSchema = z.object({
  name: z.string().regex(/^[^-]/),
  folder: z.string().regex(HOST_FOLDER),
  shards: z.array(z.int().min(0).max(MAX_PEERS)).min(1),
});

const recordSchema = z.object({
  version: z.literal(RECORD_VERSION),
  /** It names the journals, because a resumed run shares its hosts' folders with this one. */
  id: z.string().regex(/^[\da-f]{12}$/),
  kind: z.enum(['trainer', 'script']),
  target: z.object({ metric: z.string(), value: z.number(), better: z.enum(['lower', 'higher']) }).nullable(),
  ssh: z.string(),
  timeoutSeconds: z.number().gt(0),
  /** The user's own state folder, if any. */
  state: z.string().nullable(),
  /** Whether the hosts' folders are those of an earlier launch. */
  isResumed: z.boolean(),
  /** The launcher's working folder and its arguments, without any secret. */
  cwd: z.string(),
  args: z.array(z.string()),
  hosts: z.array(hostSchema).min(1),
});

/** What any process needs to find a launch again. */
export type LaunchRecord = z.output<typeof recordSchema>;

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

/** Returns the hosts as the record has them now, or none if it cannot be read. */
export function recordedHosts(folder: string): LaunchRecord['hosts'] {
  try {
    return recordSchema.parse(jsonIn(readFileSync(join(folder, RECORD_FILE), 'utf8'))).hosts;
  } catch {
    return [];
  }
}

/** Returns the working folder if it is that of a launch, or else the latest launch in `runs`. Throws CONFIG_INVALID. */
export function latestLaunch(): string {
  const launchedAt = (folder: string) => statsOf(join(folder, RECORD_FILE))?.mtimeMs ?? 0;
  const runs = namesIn('runs').map((name) => join('runs', name));
  const latest = ['.', ...runs.sort((a, b) => launchedAt(b) - launchedAt(a))].find(launchedAt);
  if (latest !== undefined) return latest;
  throw configError('run', 'there is no launch here or in runs', 'pass the folder that murmur launch has printed');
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
  try {
    return pid > 0 && pid !== process.pid && process.kill(pid, 0);
  } catch {
    return false;
  }
}
