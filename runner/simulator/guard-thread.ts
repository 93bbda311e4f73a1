import { type MessagePort, Worker, workerData } from 'node:worker_threads';
import { ANSWERED, type CallChannel, count } from './call-channel.ts';

export interface GuardInit extends CallChannel {
  /** The answering thread's file. */
  readonly body: string;
  /** Takes why that thread has ended. */
  readonly end: MessagePort;
}

/**
 * Starts the thread that answers, and watches over it: whoever stands still until an answer comes would never hear that the
 * thread has ended.
 */
const { calls, counters, body, end } = workerData as GuardInit;
const thread = new Worker(new URL(body), {
  workerData: { calls, counters } satisfies CallChannel,
  transferList: [calls],
});
const tell = (problem: string) => {
  end.postMessage(problem);
  count(counters, ANSWERED);
};
thread.on('error', (error) => tell(error instanceof Error ? error.message : String(error)));
thread.on('exit', (code) => tell(`status ${code}`));
