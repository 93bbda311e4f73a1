import { type Clock, sleep } from '../../src/support/clock.ts';
import type { PeerProcess } from './peer-process.ts';

/** Told to stop, a process has this long to say that it does, and so much longer for each beside it: a round may have to end. */
export const STOP_TIMEOUT_MS = 5_000;
const STOP_TIMEOUT_MS_PER_PROCESS = 200;
/** And this long to evaluate and to write replicas: batch systems kill what still runs 30 s after they told it to end. */
export const FINISH_TIMEOUT_MS = 25_000;

interface Host {
  readonly process: PeerProcess;
}

/**
 * Asks, waits a bounded time, then kills; resolves when every process is gone.
 *
 * @param isEnding whether a process has said that it comes to its end
 */
export async function stopAll<T extends Host>(
  clock: Clock,
  hosts: readonly T[],
  isEnding: (host: T) => boolean,
): Promise<void> {
  const gone = new AbortController();
  Promise.all(hosts.map(({ process }) => process.exited)).then(() => gone.abort());
  for (const { process } of hosts) process.signal('SIGTERM');
  const hearingMs = Math.min(FINISH_TIMEOUT_MS, STOP_TIMEOUT_MS + STOP_TIMEOUT_MS_PER_PROCESS * hosts.length);
  await sleep(clock, hearingMs, gone.signal);
  await killAll(hosts.filter((host) => !isEnding(host)));
  await sleep(clock, FINISH_TIMEOUT_MS - hearingMs, gone.signal);
  await killAll(hosts);
}

/** Resolves when they are gone. */
export async function killAll(hosts: readonly Host[]): Promise<void> {
  for (const { process } of hosts) process.signal('SIGKILL');
  await Promise.all(hosts.map(({ process }) => process.exited));
}
