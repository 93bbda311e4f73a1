import { fork } from 'node:child_process';
import { once } from 'node:events';
import { totalmem } from 'node:os';
import { ownPeerCommand } from '../runner/local/peer-process.ts';
import { exitStatus } from './exit-status.ts';
import { stopOnSignals } from './stop-on-signals.ts';

/** Of the memory that there is: the trainers' thread and all that is no heap take some, too. */
const HEAP_SHARE = 0.75;
const HEAP_FLAG = '--max-old-space-size';
/** Nearly all that a simulation makes is garbage soon: in a nursery this large it dies before it is looked at. */
const NURSERY_FLAG = '--max-semi-space-size=256';

/** Whether this process was started with a size for its heap. */
export function hasHeapOfChoice(): boolean {
  return [...process.execArgv, process.env['NODE_OPTIONS'] ?? ''].some((flags) => flags.includes(HEAP_FLAG));
}

/**
 * Runs this very command in a process whose heap may fill most of the machine, and resolves with its exit status. Node's usual
 * heap, of 4 GB at most, is too small for a thousand simulated peers.
 */
export async function runInLargeHeap(): Promise<number> {
  const { module, execArgv } = ownPeerCommand();
  // Without a limit on it the memory of a container is told as none, or as more than any machine has.
  const memoryBytes = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
  const flags = [`${HEAP_FLAG}=${Math.floor((HEAP_SHARE * memoryBytes) / 2 ** 20)}`, NURSERY_FLAG];
  const child = fork(module, process.argv.slice(2), { execArgv: [...execArgv, ...flags] });
  const { signal, release } = stopOnSignals();
  signal.addEventListener('abort', () => child.kill('SIGTERM'));
  try {
    const [status, killedBy] = await once(child, 'exit');
    if (killedBy === null) return status;
    process.stderr.write(`murmur: the simulation was ended by ${killedBy}; where memory ran out, give fewer --peers\n`);
    return exitStatus.failed;
  } finally {
    release();
  }
}
