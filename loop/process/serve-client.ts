/** Answers the requests on standard input with a peer on the real network. */
import { createInterface } from 'node:readline';
import { isFailure, type MurmurError, peerFailed } from '../../src/support/errors.ts';
import { Timeout } from '../../src/support/notifier.ts';
import type { Clock } from '../../src/system/clock.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { modelLayoutOf } from '../sidecar/model-layout.ts';
import { throwSpelledFor } from '../sidecar/option-spelling.ts';
import { allowHeadroom, tuneGarbageCollection, useStartupFlags } from './garbage-collection.ts';
import { LoopLog } from './loop-log.ts';
import { departureSchema, HEARTBEAT, HEARTBEAT_MS, parseRequest } from './messages.ts';
import { openSidecar } from './open-sidecar.ts';
import { failureLine, logLine } from './output-lines.ts';
import { Session, slotValuesFor } from './session.ts';
import { TransferBuffer } from './transfer-buffer.ts';

/** The failed task may still hold the replica's lock. This is long enough for a checkpoint of the largest model. */
const RESCUE_TIMEOUT_MS = 120_000;

/** Time for the other side of a failed handshake to ask for this peer's description, so that both can name the difference. */
const LINGER_MS = 500;

const collectGarbage = tuneGarbageCollection();
let session: Session | null = null;
/** It is read before the `open` request is checked, because an error in that request names options too. */
let framework = '';
let served = Promise.resolve();
let isExiting = false;
let hasCrashed = false;
/** The time at which the pending request arrived, or null if there is none. */
let pendingSinceMs: number | null = null;

const log = new LoopLog(systemClock, (level, line) => process.stderr.write(logLine(level, line)));

function sendHeartbeat(): void {
  if (pendingSinceMs === null || systemClock.nowMs() - pendingSinceMs < HEARTBEAT_MS) return;
  process.stdout.write(`${JSON.stringify(HEARTBEAT)}\n`);
}

function yieldToIo(): Promise<void> {
  // Most updates are garbage as soon as they have been applied.
  collectGarbage();
  return new Promise((resolve) => setImmediate(resolve));
}

async function respond(message: unknown): Promise<object> {
  const request = parseRequest(message);
  if (request.op !== 'open') return session!.handle(request);
  if (request.inGroup) setInterval(sendHeartbeat, HEARTBEAT_MS);
  const model = modelLayoutOf(request.tensors);
  allowHeadroom(model.trainable.size);
  const opened = await openSidecar(request, model, log, yieldToIo);
  session = new Session(model, opened, log, TransferBuffer.create(slotValuesFor(model), opened.sidecar.weights.pool));
  return session.opening;
}

async function exit(status: number, reason: string): Promise<void> {
  if (isExiting) return;
  isExiting = true;
  await session?.close(reason).catch(async (error: unknown) => {
    // Any other failure while leaving loses nothing, or would only hide the error that the client has already.
    if (status !== 0 || !isFailure(error, 'SAVE_FAILED')) return;
    await new Promise((resolve) => process.stdout.write(failureLine(error), resolve));
  });
  // The code cache is saved on exit.
  useStartupFlags();
  process.exit(status);
}

/** Saves what it can after an error that nothing expected, and exits. The client raises the error at its next request. */
async function crash(error: unknown): Promise<void> {
  if (hasCrashed) return;
  hasCrashed = true;
  const wasExiting = isExiting;
  isExiting = true;
  const failure = await rescueFrom(error, session, systemClock);
  // The loop may not send another request for a long time, or ever.
  if (pendingSinceMs === null || wasExiting) log.warn(failure.message);
  process.stdout.write(failureLine(failure));
  process.stdout.write('', () => process.exit(1));
}

async function serve(message: unknown): Promise<void> {
  if (isExiting) return;
  pendingSinceMs = systemClock.nowMs();
  try {
    const response = await respond(message).catch((error) => throwSpelledFor(framework, error));
    if (hasCrashed) return;
    process.stdout.write(`${JSON.stringify(response)}\n`);
    pendingSinceMs = null;
    // The updates that the loop has just collected are garbage now.
    if ('pieces' in response) collectGarbage();
  } catch (error) {
    if (!isFailure(error)) return crash(error);
    const isMismatch =
      ['TENSORS_DIFFER', 'MANIFEST_MISMATCH'].includes(error.code) ||
      (error.code === 'CONFIG_INVALID' && session !== null);
    if (isMismatch) await new Promise((resolve) => setTimeout(resolve, LINGER_MS));
    process.stdout.write(failureLine(error));
    await exit(1, `of the error ${error.code}`);
  }
}

function receive(line: string): void {
  const message = JSON.parse(line);
  if (message?.op === 'open') framework = String(message.framework);
  if (message?.op === 'leave') void exit(0, departureSchema.parse(message).reason);
  else served = served.then(() => serve(message));
}

process.on('SIGTERM', () => session?.interrupt());
// Node passes unhandled rejections to this handler too.
process.on('uncaughtException', (error) => void crash(error));

createInterface({ input: process.stdin })
  .on('line', receive)
  .on('close', () => void exit(0, 'the training script has exited or was killed'));

/** Tries to write a checkpoint after an unexpected error. Returns an error that says what is saved, and how to go on. */
async function rescueFrom(error: unknown, session: Session | null, clock: Clock): Promise<MurmurError> {
  const timeout = new Timeout(clock, RESCUE_TIMEOUT_MS);
  // A second error only means that nothing was saved, which the message says.
  const folder = await Promise.race([session?.rescue().catch(() => null), timeout.wait()]);
  timeout.cancel();
  const recovery = folder
    ? `a checkpoint is in ${folder}, so start the script again to resume`
    : 'no checkpoint was written, so save the model of the script, or join again to continue with the other peers';
  const cause = error instanceof RangeError ? 'the machine may be out of memory' : 'please report this as a bug';
  const problem = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return peerFailed('process', problem, `${recovery}; ${cause}`);
}
