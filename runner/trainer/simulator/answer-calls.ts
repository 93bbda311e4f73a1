import { failureOutcome, type Outcome, TransferResult } from '../../../src/system/thread-calls.ts';
import {
  ANSWERED,
  ASKED,
  type BlockingCall,
  type CallChannel,
  count,
  type Numbered,
  received,
} from './call-channel.ts';

/** The handler of each method, by name. */
export type Answers = Readonly<Record<string, (argument: never) => unknown>>;

/**
 * The main loop of a thread that serves `BlockingCalls`. It handles one call at a time, earliest deadline first, and
 * sleeps while there are none.
 */
export async function answerCalls({ calls, counters }: CallChannel, answers: Answers): Promise<never> {
  const waiting: Numbered<BlockingCall>[] = [];
  while (true) {
    const asked = Atomics.load(counters, ASKED);
    waiting.push(...received<Numbered<BlockingCall>>(calls));
    if (waiting.length === 0) {
      Atomics.wait(counters, ASKED, asked);
      continue;
    }
    const next = waiting.reduce((first, call) => (call.dueMs < first.dueMs ? call : first));
    waiting.splice(waiting.indexOf(next), 1);
    const [outcome, buffers] = await outcomeOf(next, answers);
    calls.postMessage({ ...outcome, id: next.id } satisfies Numbered<Outcome>, buffers);
    count(counters, ANSWERED);
  }
}

/** Runs one call. Returns its outcome and the buffers to transfer with it. */
async function outcomeOf(
  { method, argument }: BlockingCall,
  answers: Answers,
): Promise<[Outcome, readonly ArrayBuffer[]]> {
  try {
    const answer = await answers[method]!(argument as never);
    return answer instanceof TransferResult ? [{ value: answer.value }, answer.buffers] : [{ value: answer }, []];
  } catch (error) {
    return [failureOutcome(error), []];
  }
}
