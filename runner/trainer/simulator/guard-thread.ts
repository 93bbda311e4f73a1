import { type MessagePort, Worker, workerData } from 'node:worker_threads';
import { ANSWERED, type CallChannel, count } from './call-channel.ts';

export interface GuardInit extends CallChannel {
  /** The module URL of the thread that handles calls. */
  readonly body: string;
  /** The port that receives the reason if that thread exits. */
  readonly end: MessagePort;
}

// This thread starts the worker and reports its exit. The calling thread cannot do that itself, because it receives
// no events while it is blocked on an answer.
const { calls, counters, body, end } = workerData as GuardInit;
const thread = new Worker(new URL(body), {
  workerData: { calls, counters } satisfies CallChannel,
  transferList: [calls],
});
const reportExit = (problem: string) => {
  end.postMessage(problem);
  count(counters, ANSWERED);
};
thread.on('error', (error) => reportExit(error instanceof Error ? error.message : String(error)));
thread.on('exit', (code) => reportExit(`status ${code}`));
