/**
 * The child process that serves a user's own training loop. It answers one request per line of standard input, and
 * leaves the swarm when that stream closes, which it also does if the parent dies. See README.md.
 */
import '../../src/support/polyfill.ts';
import { createInterface } from 'node:readline';
import { setFlagsFromString } from 'node:v8';
import { CHUNK_VALUES } from '../../peer/sidecar/loop-weights.ts';
import { modelLayoutOf } from '../../peer/sidecar/model-layout.ts';
import { isFailure, MurmurError } from '../../src/support/errors.ts';
import { printable } from '../../src/support/printable.ts';
import { systemClock } from '../../src/support/system-clock.ts';
import { LoopLog } from './loop-log.ts';
import { BUFFER_SLOTS, type FailureResponse, HEARTBEAT, parseRequest } from './messages.ts';
import { openSidecar } from './open-sidecar.ts';
import { Session } from './session.ts';
import { TransferBuffer } from './transfer-buffer.ts';

/** Time for the other side of a failed handshake to ask for this peer's description, so that both can name the difference. */
const LINGER_MS = 500;
/** Well below any timeout of a process group, whose other ranks wait while rank 0 waits for this process. */
const HEARTBEAT_MS = 1_000;

let session: Session | null = null;
let isExiting = false;
/** The time at which the pending request arrived, or null if there is none. */
let pendingSinceMs: number | null = null;

/** Messages name the flags of `murmur peer`. A loop passes options of the same names instead. */
function withoutFlags(text: string): string {
  return text.replace(/(?<=^| )--(?=(listen|announce|join|key|allow|state|shard)\b)/g, '');
}

const log = new LoopLog(systemClock, (level, line) => {
  process.stderr.write(`${level}: ${printable(withoutFlags(line))}\n`);
});

function sendHeartbeat(): void {
  if (pendingSinceMs === null || systemClock.nowMs() - pendingSinceMs < HEARTBEAT_MS) return;
  process.stdout.write(`${JSON.stringify(HEARTBEAT)}\n`);
}

async function respond(line: string): Promise<object> {
  const request = parseRequest(JSON.parse(line));
  if (request.op !== 'open') return session!.handle(request);
  if (request.inGroup) setInterval(sendHeartbeat, HEARTBEAT_MS);
  const model = modelLayoutOf(request.tensors);
  const opened = await openSidecar(request, model, log);
  session = new Session(model, opened, log, TransferBuffer.create(BUFFER_SLOTS, CHUNK_VALUES));
  return session.opening;
}

async function exit(status: number): Promise<void> {
  if (isExiting) return;
  isExiting = true;
  // The client has the first error already, and a failure while leaving would only hide it.
  await session?.close().catch(() => {});
  process.exit(status);
}

function failureResponse(error: unknown): FailureResponse {
  if (isFailure(error)) {
    const { message, failure } = error;
    const named = failure.code === 'CONFIG_INVALID' ? { ...failure, field: withoutFlags(failure.field) } : failure;
    return { error: { message: withoutFlags(message), failure: named } };
  }
  const problem = error instanceof Error ? (error.stack ?? error.message) : String(error);
  const hint = error instanceof RangeError ? 'the machine may be out of memory' : 'please report this as a bug';
  return failureResponse(new MurmurError({ code: 'PEER_FAILED', peer: 'process', problem, hint }));
}

async function serve(line: string): Promise<void> {
  if (isExiting) return;
  pendingSinceMs = systemClock.nowMs();
  try {
    process.stdout.write(`${JSON.stringify(await respond(line))}\n`);
    pendingSinceMs = null;
  } catch (error) {
    const isMismatch = isFailure(error, 'TENSORS_DIFFER') || (isFailure(error, 'CONFIG_INVALID') && session !== null);
    if (isMismatch) await new Promise((resolve) => setTimeout(resolve, LINGER_MS));
    process.stdout.write(`${JSON.stringify(failureResponse(error))}\n`);
    await exit(1);
  }
}

// A small young generation is collected often, which frees the buffers of old updates before they pile up.
setFlagsFromString('--semi-space-growth-factor=1');
// Terminals and Slurm signal all processes of a job. The loop may want to handle the signal and finish first.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const) process.on(signal, () => {});
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});

let served = Promise.resolve();
createInterface({ input: process.stdin })
  .on('line', (line) => {
    served = served.then(() => serve(line));
  })
  .on('close', () => void exit(0));
