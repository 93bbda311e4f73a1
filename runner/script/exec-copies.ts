import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import { parse, resolve } from 'node:path';
import { sleep } from '../../src/support/clock.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { systemClock } from '../../src/support/system-clock.ts';
import { freePort } from '../local/free-port.ts';
import { RunFolder, safeFolderName } from '../local/run-folder.ts';
import { type Log, readLog } from '../logs/read-log.ts';
import { AppendedLog } from '../sinks/appended-log.ts';
import { exitText } from '../summary/final-lines.ts';
import { Copy, type CopyInit } from './copy.ts';
import { copyEnvironments } from './copy-environments.ts';

/** How often the copies are checked until training starts. */
const POLL_INTERVAL_MS = 200;
/** How long a copy has to exit after it is asked to stop. */
const STOP_TIMEOUT_MS = 10_000;
/** How long to wait for the first peer before printing a reminder. Loading a large model can take longer. */
const REMIND_AFTER_MS = 60_000;
const JOIN_HINT = 'the script must call murmuration.join() in Python, or joinSwarm() in TypeScript';

export interface ExecInit extends Pick<CopyInit, 'command' | 'output' | 'notify'> {
  readonly peers: number;
  /** Bytes per second that each peer may send, or null for no limit. */
  readonly budget: number | null;
  /** The parent of the run's folder. */
  readonly out: string;
  /** Stops all copies. */
  readonly signal: AbortSignal;
}

export interface ExecutedCopies {
  readonly folder: RunFolder;
  readonly copies: readonly Copy[];
  /** The events of all peers, and the exit of each copy. */
  readonly log: Log;
}

/**
 * Runs copies of a user's training script as one swarm, until all of them have exited. Throws CONFIG_INVALID if the
 * command cannot be started or never joins, and PEER_FAILED if a copy exits before training starts.
 */
export async function execCopies(init: ExecInit): Promise<ExecutedCopies> {
  const { command, peers, budget, out, output, notify, signal } = init;
  const port = await freePort();
  const folder = await RunFolder.create(out, safeFolderName(scriptName(command), systemClock.nowMs()));
  const eventsFile = resolve(folder.file('events.jsonl'));
  const events = new AppendedLog(eventsFile);
  const stamp = () => ({ atMs: systemClock.nowMs(), peer: 'runner' as const });
  const copies: Copy[] = [];
  const killAll = () => {
    for (const copy of copies) copy.signal('SIGKILL');
  };
  // A second Ctrl-C exits immediately.
  process.on('exit', killAll);
  let ending: 'finished' | 'failed' = 'failed';
  try {
    for (const [index, env] of copyEnvironments({ peers, port, eventsFile, budget }, process.env).entries()) {
      const outputFile = folder.file(`output-${index}.log`);
      const copy = await Copy.start({ index, command, env, outputFile, output, notify });
      copies.push(copy);
      copy.ended.then(() => events.event({ ...stamp(), type: 'peer-exited', index, ...copy.exit! }));
    }
    await awaitTraining(copies, eventsFile, init);
    await Promise.race([allEnded(copies), aborted(signal)]);
    ending = 'finished';
  } finally {
    await stopAll(copies, signal.aborted ? 'SIGINT' : 'SIGTERM');
    process.off('exit', killAll);
    events.event({ ...stamp(), type: 'run-ended', ending: signal.aborted ? 'interrupted' : ending });
    events.end();
    await folder.close();
    if (copies.length === 0) await rm(folder.path, { recursive: true });
  }
  return { folder, copies, log: await readLog(eventsFile) };
}

/** The name of the script in a command such as `python train.py`, or else the name of the program. */
function scriptName(command: readonly string[]): string {
  return parse(command.find((word) => /\.(py|[cm]?[jt]s|sh)$/.test(word)) ?? command[0]!).name;
}

/** Resolves once a peer has started training. Throws if a copy exits earlier, because the others would wait for it. */
async function awaitTraining(copies: readonly Copy[], eventsFile: string, { notify, signal }: ExecInit): Promise<void> {
  let remindAtMs = systemClock.nowMs() + REMIND_AFTER_MS;
  for (;;) {
    await sleep(systemClock, POLL_INTERVAL_MS, signal);
    // Exits are noted first, so that the log contains everything that these copies did.
    const exited = copies.filter(({ exit }) => exit !== null);
    const { events } = await readLog(eventsFile);
    if (events.some(({ event }) => event.type === 'started')) return;
    if (signal.aborted) throw new Error('the run was interrupted before training started');
    const hasJoined = events.length > 0;
    const failed = exited.find(({ exit }) => exit!.code !== 0) ?? (hasJoined ? exited[0] : undefined);
    if (failed !== undefined) {
      const problem = `${exitText(failed.exit)} before training started`;
      throw new MurmurError({
        code: 'PEER_FAILED',
        peer: `[${failed.index}]`,
        problem,
        hint: `see ${failed.outputFile}`,
      });
    }
    if (exited.length === copies.length) {
      const problem = 'every copy exited without joining the swarm';
      throw new MurmurError({ code: 'CONFIG_INVALID', field: 'command', problem, hint: JOIN_HINT });
    }
    if (!hasJoined && systemClock.nowMs() >= remindAtMs) {
      notify(`no copy has joined the swarm yet; ${JOIN_HINT}`);
      remindAtMs = Number.POSITIVE_INFINITY;
    }
  }
}

/** Sends `signal`, and SIGKILL after a timeout. Resolves when every copy has ended. */
async function stopAll(copies: readonly Copy[], signal: NodeJS.Signals): Promise<void> {
  for (const copy of copies) copy.signal(signal);
  const cancel = systemClock.after(STOP_TIMEOUT_MS, () => {
    for (const copy of copies) copy.signal('SIGKILL');
  });
  await allEnded(copies);
  cancel();
}

function allEnded(copies: readonly Copy[]): Promise<unknown> {
  return Promise.all(copies.map(({ ended }) => ended));
}

function aborted(signal: AbortSignal): Promise<unknown> {
  return signal.aborted ? Promise.resolve() : once(signal, 'abort');
}
