import { resolve } from 'node:path';
import { parseEvent } from '../../runner/events/event-schema.ts';
import type { RunnerEvent } from '../../runner/events/event-sink.ts';
import { FileTail } from '../../runner/local/file-tail.ts';
import { freePort } from '../../runner/local/free-port.ts';
import { JOIN_HINT, neverJoined } from '../../runner/local/never-joined.ts';
import type { RunFolder } from '../../runner/local/run-folder.ts';
import { Supervisor } from '../../runner/local/supervisor.ts';
import { AppendedLog } from '../../runner/results/sinks/appended-log.ts';
import { PeriodicTasks } from '../../src/system/periodic-tasks.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { type Copy, startCopy } from '../script/copy.ts';
import { copyEnvironments } from '../script/copy-environments.ts';
import { withParameters } from '../script/parameters.ts';
import {
  exitedEarly,
  interruptedEarly,
  REMIND_AFTER_MS,
  type ScriptComponents,
  type ScriptRun,
} from '../script/script-run.ts';
import type { ScriptScenario } from '../script/script-scenario.ts';

const POLL_INTERVAL_MS = 200;
/** How long a copy has to exit after it is asked to stop. */
const STOP_TIMEOUT_MS = 10_000;

/**
 * Runs copies of a user's training script as one swarm, until all of them have exited. Throws CONFIG_INVALID if the
 * command cannot be started or never joins, and PEER_FAILED if a copy exits before training starts.
 */
export async function execCopies(
  components: ScriptComponents,
  scenario: ScriptScenario,
  folder: RunFolder,
): Promise<Pick<ScriptRun, 'copies'>> {
  const { signal, notify, onEvent, gpuParts } = components;
  const eventsFile = resolve(folder.file('events.jsonl'));
  const environments = copyEnvironments({ ...scenario, port: await freePort(), eventsFile, gpuParts }, process.env);
  const log = new AppendedLog(eventsFile);
  const emit = (event: RunnerEvent) => {
    log.event(event);
    onEvent?.(event);
  };
  const shards = new Map<string, number>();
  const events = new FileTail(eventsFile, (line) => {
    const event = parseEvent(line);
    if (event === null) return;
    if (event.type === 'listening') shards.set(event.peer, event.shard ?? 0);
    const index = shards.get(event.peer) ?? 0;
    supervisor.record(index, event);
    onEvent?.({ index, ...event });
  });
  const copies: Copy[] = [];
  let failure: Error | null = null;
  // The others would wait for a copy that exits before training starts.
  const poll = () => {
    events.poll();
    const failed = copies.find((copy) => copy?.exit && (copy.exit.code !== 0 || shards.size > 0));
    if (failed === undefined || supervisor.isStopping || supervisor.count('started') > 0) return;
    failure = exitedEarly(failed);
    supervisor.stop([{ signal: 'SIGTERM', waitMs: STOP_TIMEOUT_MS }]);
  };
  const supervisor = new Supervisor(
    { clock: systemClock, emit },
    {
      processes: environments.map((_, shard) => [shard]),
      stopSteps: [{ signal: 'SIGINT', waitMs: STOP_TIMEOUT_MS }],
      async start({ shards: [index = 0], variables }) {
        const outputFile = folder.file(`output-${index}.log`);
        copies[index] = await startCopy({
          ...components,
          index,
          command: withParameters(scenario).command,
          env: { ...environments[index], ...variables },
          outputFile,
        });
        return copies[index];
      },
      shouldRestart: () => false,
    },
  );
  const tasks = new PeriodicTasks(systemClock);
  tasks.every(POLL_INTERVAL_MS, poll);
  tasks.after(REMIND_AFTER_MS, () => shards.size === 0 && notify(`no copy has joined the swarm yet; ${JOIN_HINT}`));
  let ending: 'finished' | 'failed' = 'failed';
  try {
    await supervisor.run(signal);
    poll();
    if (failure !== null || supervisor.count('started') === 0)
      throw failure ?? (signal.aborted ? interruptedEarly() : neverJoined('every copy'));
    ending = 'finished';
    return { copies };
  } finally {
    tasks.stop();
    emit({
      atMs: systemClock.nowMs(),
      peer: 'runner',
      type: 'run-ended',
      ending: signal.aborted ? 'interrupted' : ending,
    });
    log.end();
  }
}
