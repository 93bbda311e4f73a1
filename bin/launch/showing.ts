import type { Launch } from '../../runner/launch/launch.ts';
import { LiveView } from '../../runner/results/sinks/live-view.ts';
import { waitUntil } from '../../src/support/notifier.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { printNotice } from '../output.ts';

/** Shows the trainer's progress table or a script's output during an action. */
export async function showing<T>(run: Launch, json: boolean, action: () => Promise<T>): Promise<T> {
  const { workload, metrics } = run;
  const output = json ? process.stderr : process.stdout;
  const view =
    workload.heading === null ? null : new LiveView(output, systemClock, { workload, metrics, time: systemClock });
  run.onOutput = (shard, text) =>
    view ? view.print(`[${shard}] ${text.trimEnd()}`) : output.write(`[${shard}] ${text}`);
  run.notify = view ? (line) => view.print(line) : printNotice;
  const over = new AbortController();
  void waitUntil(() => !run.isQueued, run.changes, over.signal).then(() => over.signal.aborted || view?.start());
  return action().finally(() => {
    over.abort();
    view?.end();
  });
}

/** Stops a run when the user interrupts its launcher, until the result is disposed of. */
export function stopOnAbort(run: Launch, interrupt: AbortSignal): Disposable {
  const stop = () => {
    run.notify('stopping the peers; after a second interrupt, murmur fetch gets their results');
    run.stop();
  };
  if (interrupt.aborted) stop();
  interrupt.addEventListener('abort', stop);
  return { [Symbol.dispose]: () => interrupt.removeEventListener('abort', stop) };
}
