import { fork } from 'node:child_process';
import { once } from 'node:events';
import { ownPeerCommand } from '../runner/local/supervised-peer.ts';
import { hostMemory } from '../src/system/host-memory.ts';
import { exitStatus } from './exit-status.ts';
import { stopOnSignals } from './stop-on-signals.ts';

/** The heap's share of total memory. The rest is for trainer threads and off-heap buffers. */
const HEAP_SHARE = 0.75;
const HEAP_FLAG = '--max-old-space-size';
/** Most objects in a simulation are short-lived, so a large young generation makes garbage collection cheaper. */
const NURSERY_FLAG = '--max-semi-space-size=256';

/** Up to this many peers fit into the default heap, and collect little garbage. */
const MAX_PEERS_IN_DEFAULT_HEAP = 16;

/** Whether a simulation needs another process, because it may be large and the heap size was not set explicitly. */
export function needsLargeHeap(peers = Number.POSITIVE_INFINITY): boolean {
  const hasSize = [...process.execArgv, process.env['NODE_OPTIONS'] ?? ''].some((flags) => flags.includes(HEAP_FLAG));
  return peers > MAX_PEERS_IN_DEFAULT_HEAP && !hasSize;
}

/**
 * Reruns this command in a child process with a large heap, and returns its exit status. Node's default heap of at most
 * 4 GB is too small for a thousand simulated peers.
 */
export async function runInLargeHeap(): Promise<number> {
  const { module, execArgv } = ownPeerCommand();
  const flags = [`${HEAP_FLAG}=${Math.floor((HEAP_SHARE * hostMemory()) / 2 ** 20)}`, NURSERY_FLAG];
  const child = fork(module, process.argv.slice(2), { execArgv: [...execArgv, ...flags] });
  using stop = stopOnSignals();
  stop.signal.addEventListener('abort', () => child.kill('SIGTERM'));
  const [status, killedBy] = await once(child, 'exit');
  if (killedBy === null) return status;
  process.stderr.write(`murmur: the simulation was killed by ${killedBy}; if it ran out of memory, reduce --peers\n`);
  return exitStatus.failed;
}
