/** What a peer learns from the supervisor of `murmur run`, `exec` or `launch`. */
import { existsSync } from 'node:fs';

/** A path that exists for as long as all planned peers are alive, and none trains yet. */
export const STARTING_VARIABLE = 'MURMUR_STARTING';
/** How often this process has been restarted. */
export const RESTARTS_VARIABLE = 'MURMUR_RESTARTS';
/** Set in a launch that resumes an earlier one. */
export const RESUMED_VARIABLE = 'MURMUR_RESUMED';

/** Whether the missing peers are only slow to start, and worth waiting for beyond the usual timeout. */
export function arePeersStarting(): boolean {
  return existsSync(process.env[STARTING_VARIABLE] ?? '');
}

export function isRestarted(): boolean {
  return Number(process.env[RESTARTS_VARIABLE]) > 0;
}

/** Whether this process repeats one of the same job that was interrupted. */
export function isRetry(): boolean {
  return isRestarted() || process.env[RESUMED_VARIABLE] === '1' || Number(process.env['SLURM_RESTART_COUNT']) > 0;
}

/** Whether a supervisor reads this process's events and decides where its model goes. */
export function isSupervised(): boolean {
  return process.env[RESTARTS_VARIABLE] !== undefined;
}
