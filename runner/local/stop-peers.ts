import { type Clock, sleep } from '../../src/support/clock.ts';
import type { PeerProcess } from './peer-process.ts';

/**
 * The time to acknowledge a stop request, which may require finishing a round. It grows with the number of processes.
 */
export const STOP_TIMEOUT_MS = 5_000;
const STOP_TIMEOUT_MS_PER_PROCESS = 200;
/** The total time to evaluate and save the models. Batch systems kill a job 30 s after asking it to stop. */
export const FINISH_TIMEOUT_MS = 25_000;

interface Host {
  readonly process: PeerProcess;
}

/**
 * Sends SIGTERM, and SIGKILL after a timeout. Resolves when every process has exited.
 *
 * @param isEnding whether a process has acknowledged the stop request
 */
export async function stopAll<T extends Host>(
  clock: Clock,
  hosts: readonly T[],
  isEnding: (host: T) => boolean,
): Promise<void> {
  const gone = new AbortController();
  Promise.all(hosts.map(({ process }) => process.exited)).then(() => gone.abort());
  for (const { process } of hosts) process.signal('SIGTERM');
  const acknowledgeMs = Math.min(FINISH_TIMEOUT_MS, STOP_TIMEOUT_MS + STOP_TIMEOUT_MS_PER_PROCESS * hosts.length);
  await sleep(clock, acknowledgeMs, gone.signal);
  await killAll(hosts.filter((host) => !isEnding(host)));
  await sleep(clock, FINISH_TIMEOUT_MS - acknowledgeMs, gone.signal);
  await killAll(hosts);
}

/** Kills the processes and resolves when they have exited. */
export async function killAll(hosts: readonly Host[]): Promise<void> {
  for (const { process } of hosts) process.signal('SIGKILL');
  await Promise.all(hosts.map(({ process }) => process.exited));
}
