import { startupTimeoutMs } from '../../peer/membership/bootstrap.ts';
import { fetchGreeting } from '../../protocols/hello/hello.ts';
import type { Network } from '../../protocols/network.ts';
import { createLibp2pNetwork } from '../../protocols/transports/libp2p/network.ts';
import type { Libp2pNetworkInit } from '../../protocols/transports/libp2p/node-options.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { type FailureCode, isFailure, MurmurError } from '../../src/support/errors.ts';
import type { Warn } from '../../src/support/warnings.ts';
import { sleep } from '../../src/system/clock.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { unlessKeysDiffer } from './key-watch.ts';

const POLL_MS = 100;
const RETRY_MS = 500;
/** The interval between the notices that say what the visitor is waiting for. */
const NOTICE_MS = 10_000;
const TRANSIENT: readonly FailureCode[] = ['JOIN_FAILED', 'STREAM_CLOSED', 'TIMED_OUT'];

export interface VisitInit extends Pick<Libp2pNetworkInit, 'privateKey' | 'sharedKey' | 'allowed' | 'lan'> {
  readonly join: readonly string[];
  readonly relays: readonly string[];
  /** Receives warnings, and what the visitor is waiting for. */
  readonly notify: (line: string) => void;
}

/**
 * Connects to a swarm without joining it, and returns the first answer to `ask`. Peers are found at the join addresses
 * and through the relays. Throws JOIN_FAILED if none answers in time, MANIFEST_MISMATCH for another version, and any
 * permanent error of `ask`.
 */
export async function visitSwarm<T>(
  init: VisitInit,
  ask: (network: Network, peer: PeerName) => Promise<T>,
): Promise<T> {
  const { join, relays, notify } = init;
  const warn: Warn = (_code, message) => notify(message);
  const network = await createLibp2pNetwork({ ...init, listen: [], onWarning: warn });
  const end = new AbortController();
  const { signal } = end;
  const address = [...join, ...relays].join(', ');
  const hint = 'start the first peer of the run, and check the addresses';
  let failure = new MurmurError({ code: 'JOIN_FAILED', address, problem: 'no peer of the run is there', hint });
  const noteTransient = async (error: unknown) => {
    if (!isFailure(error) || !TRANSIENT.includes(error.code)) throw error;
    failure = error;
    await sleep(systemClock, RETRY_MS, signal);
  };
  const keepDialing = async () => {
    while (!signal.aborted) {
      if (join.length > 0 && network.connected.size === 0) await network.dial(join, signal).catch(noteTransient);
      await sleep(systemClock, POLL_MS, signal);
    }
    throw failure;
  };
  const keepAsking = async () => {
    const startMs = systemClock.nowMs();
    let noticeMs = startMs + NOTICE_MS;
    while (!signal.aborted && systemClock.nowMs() < startMs + startupTimeoutMs(1)) {
      for (const peer of [...network.connected]) {
        try {
          await fetchGreeting({ network, clock: systemClock }, peer);
          return await ask(network, peer);
        } catch (error) {
          await noteTransient(error);
        }
      }
      if (systemClock.nowMs() >= noticeMs) {
        noticeMs += NOTICE_MS;
        notify(`waiting for a peer of the run (${failure.message})`);
      }
      await sleep(systemClock, POLL_MS, signal);
    }
    throw failure;
  };
  await network.start();
  try {
    return await unlessKeysDiffer(network, [...join, ...relays], warn, Promise.race([keepAsking(), keepDialing()]));
  } finally {
    end.abort();
    await network.stop();
  }
}
