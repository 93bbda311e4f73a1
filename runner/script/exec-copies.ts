import { once } from 'node:events';
import { resolve } from 'node:path';
import type { ScriptScenario } from '../../scenarios/script-scenario.ts';
import { sleep } from '../../src/support/clock.ts';
import { systemClock } from '../../src/support/system-clock.ts';
import { freePort } from '../local/free-port.ts';
import type { RunFolder } from '../local/run-folder.ts';
import { readLog } from '../logs/read-log.ts';
import { AppendedLog } from '../sinks/appended-log.ts';
import type { Copy } from './copy.ts';
import { copyEnvironments } from './copy-environments.ts';
import { CopyGroup } from './copy-group.ts';
import type { ScriptComponents, ScriptRun } from './script-run.ts';
import { exitedEarly, interruptedEarly, JOIN_HINT, neverJoined, REMIND_AFTER_MS } from './script-run.ts';

/** How often the copies are checked until training starts. */
const POLL_INTERVAL_MS = 200;

/**
 * Runs copies of a user's training script as one swarm, until all of them have exited. Throws CONFIG_INVALID if the
 * command cannot be started or never joins, and PEER_FAILED if a copy exits before training starts.
 */
export async function execCopies(
  components: ScriptComponents,
  scenario: ScriptScenario,
  folder: RunFolder,
): Promise<Pick<ScriptRun, 'copies'>> {
  const { signal } = components;
  const port = await freePort();
  const eventsFile = resolve(folder.file('events.jsonl'));
  const events = new AppendedLog(eventsFile);
  const stamp = () => ({ atMs: systemClock.nowMs(), peer: 'runner' as const });
  const group = new CopyGroup();
  let ending: 'finished' | 'failed' = 'failed';
  try {
    for (const [index, env] of copyEnvironments({ ...scenario, port, eventsFile }, process.env).entries()) {
      const outputFile = folder.file(`output-${index}.log`);
      const copy = await group.start({ ...components, index, command: scenario.command, env, outputFile });
      copy.ended.then(() => events.event({ ...stamp(), type: 'peer-exited', index, ...copy.exit! }));
    }
    await awaitTraining(group.copies, eventsFile, components);
    await Promise.race([group.allEnded(), aborted(signal)]);
    ending = 'finished';
  } finally {
    await group.stop(signal.aborted ? 'SIGINT' : 'SIGTERM');
    events.event({ ...stamp(), type: 'run-ended', ending: signal.aborted ? 'interrupted' : ending });
    events.end();
  }
  return { copies: group.copies };
}

/** Resolves once a peer has started training. Throws if a copy exits earlier, because the others would wait for it. */
async function awaitTraining(
  copies: readonly Copy[],
  eventsFile: string,
  { notify, signal }: ScriptComponents,
): Promise<void> {
  let remindAtMs = systemClock.nowMs() + REMIND_AFTER_MS;
  for (;;) {
    await sleep(systemClock, POLL_INTERVAL_MS, signal);
    // Exits are noted first, so that the log contains everything that these copies did.
    const exited = copies.filter(({ exit }) => exit !== null);
    const { events } = await readLog(eventsFile);
    if (events.some(({ event }) => event.type === 'started')) return;
    if (signal.aborted) throw interruptedEarly();
    const hasJoined = events.length > 0;
    const failed = exited.find(({ exit }) => exit!.code !== 0) ?? (hasJoined ? exited[0] : undefined);
    if (failed !== undefined) throw exitedEarly(failed);
    if (exited.length === copies.length) throw neverJoined('every copy');
    if (!hasJoined && systemClock.nowMs() >= remindAtMs) {
      notify(`no copy has joined the swarm yet; ${JOIN_HINT}`);
      remindAtMs = Number.POSITIVE_INFINITY;
    }
  }
}

function aborted(signal: AbortSignal): Promise<unknown> {
  return signal.aborted ? Promise.resolve() : once(signal, 'abort');
}
