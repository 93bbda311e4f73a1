import { LiveView } from '../../runner/results/sinks/live-view.ts';
import type { LaunchedRun } from '../../runner/ssh/ssh-launch.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { printNotice } from '../output.ts';

/** Shows the trainer's progress table or a script's output during an action. */
export async function showing<T>(
  run: LaunchedRun,
  json: boolean,
  action: (run: LaunchedRun) => Promise<T>,
): Promise<T> {
  const { workload, metrics } = run;
  const output = json ? process.stderr : process.stdout;
  const view =
    workload.heading === null ? null : new LiveView(output, systemClock, { workload, metrics, time: systemClock });
  run.onOutput = (shard, text) =>
    view ? view.print(`[${shard}] ${text.trimEnd()}`) : output.write(`[${shard}] ${text}`);
  run.notify = view ? (line) => view.print(line) : printNotice;
  view?.start();
  return action(run).finally(() => view?.end());
}
