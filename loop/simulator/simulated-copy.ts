import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import type { PeerEvent } from '../../peer/events/events.ts';
import { JOIN_HINT } from '../../runner/local/never-joined.ts';
import { readLogs } from '../../runner/results/logs/merge-logs.ts';
import { configError, peerFailed } from '../../src/support/errors.ts';
import { rejectOnAbort } from '../../src/support/linked-abort.ts';
import { Notifier } from '../../src/support/notifier.ts';
import { tryOrNull } from '../../src/support/try-or-null.ts';
import { failureLine } from '../process/output-lines.ts';
import { SIMULATOR_VARIABLE } from '../process/simulator-proxy.ts';
import { type Copy, type CopyInit, startCopy } from '../script/copy.ts';
import { socketFolder } from '../script/socket-folder.ts';
import { ClientConnection } from './client-connection.ts';

/** The user is told about a script that has been silent for this long. */
const NOTICE_MS = 30_000;

export interface SimulatedCopyInit extends CopyInit {
  readonly timeoutSeconds: number;
}

/** One process of a simulated script, with the private socket at which it reaches the simulator. */
export class SimulatedCopy {
  /** Rejects with CONFIG_INVALID if the program cannot be started. */
  readonly process: Promise<Copy>;
  readonly #init: SimulatedCopyInit;
  readonly #folder = mkdtempSync(join(socketFolder(), 'murmur-'));
  readonly #server = createServer({ allowHalfOpen: true }, (socket) => void this.#accept(socket));
  readonly #sockets: Socket[] = [];
  readonly #connections: ClientConnection[] = [];
  readonly #changes = new Notifier();
  #latest: ClientConnection | null = null;
  #hasNotified = false;

  constructor(init: SimulatedCopyInit) {
    this.#init = init;
    const path = join(process.platform === 'win32' ? '\\\\?\\pipe' : '', this.#folder, 'socket');
    this.#server.listen(path);
    this.process = startCopy({ ...init, env: { ...init.env, [SIMULATOR_VARIABLE]: path } });
    // The error is reported to whoever waits for this copy.
    this.process.catch(() => {});
  }

  /** See `VirtualClient`. */
  get resultsFile(): string {
    return join(this.#folder, 'results.jsonl');
  }

  /** Waits until the script joins. Returns null if it exits instead. Throws PEER_FAILED if it hangs. */
  async peek(): Promise<ClientConnection | null> {
    const { exited } = await this.process;
    if (this.#connections.length === 0)
      await this.unlessHung(this.#latest ? 'exited' : 'joined the swarm', Promise.race([this.#changes.wait(), exited]));
    return this.#connections[0] ?? null;
  }

  /** Like `peek`, but the next call waits for another `join`. */
  async nextConnection(): Promise<ClientConnection | null> {
    await this.peek();
    return this.#connections.shift() ?? null;
  }

  /** Waits for the script in real time. Throws PEER_FAILED after the timeout. */
  async unlessHung<T>(expected: string, action: Promise<T>): Promise<T> {
    const { index, timeoutSeconds, outputFile, notify } = this.#init;
    const problemAfter = (seconds: number) => `has not ${expected} after ${seconds} s of real time`;
    const hung = new AbortController();
    const fail = () => {
      const cause = this.#latest ? 'copies take turns, so none may wait for another outside the swarm' : JOIN_HINT;
      const hint = `${cause}; see ${outputFile}, or raise --timeout (simulation.timeoutSeconds) if it is only slow`;
      hung.abort(peerFailed(`[${index}]`, problemAfter(timeoutSeconds), hint));
    };
    const remind = () => {
      if (!this.#hasNotified)
        notify(`[${index}] ${problemAfter(NOTICE_MS / 1000)}; it counts as hung after ${timeoutSeconds} s`);
      this.#hasNotified = true;
    };
    const timers = [setTimeout(fail, 1000 * timeoutSeconds).unref(), setTimeout(remind, NOTICE_MS).unref()];
    return Promise.race([action, rejectOnAbort(hung.signal)]).finally(() => timers.forEach(clearTimeout));
  }

  /** Returns the events that the script has written after its `finish`. */
  async results(): Promise<PeerEvent[]> {
    const logs = await readLogs([this.resultsFile].filter(existsSync));
    return logs.flatMap(({ events }) => events.map(({ event }) => event));
  }

  /** Kills what is left of the process, and removes its socket. */
  async kill(): Promise<void> {
    const copy = await this.process.catch(() => null);
    if (copy?.exit === null) killTree(copy.pid);
    copy?.signal('SIGKILL');
    for (const socket of this.#sockets) socket.destroy();
    this.#server.close();
    await copy?.exited;
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #accept(socket: Socket): Promise<void> {
    this.#sockets.push(socket.on('error', () => {}));
    const connection = await ClientConnection.accept(socket);
    if (connection === null) return;
    if (this.#latest?.isOpen) {
      const problem = 'a simulated script can be in only one swarm at a time';
      const hint = 'pass all of its models to one join';
      return connection.end(failureLine(configError('command', problem, hint)));
    }
    this.#latest = connection;
    this.#connections.push(connection);
    this.#changes.notify();
  }
}

/** Kills a process. On Linux, that includes descendants outside its group, such as the workers of torchrun. */
function killTree(pid: number): void {
  const children = tryOrNull(() => childrenOf(pid)) ?? [];
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // It has exited.
  }
  for (const child of children) killTree(child);
}

function childrenOf(pid: number): number[] {
  const lists = readdirSync(`/proc/${pid}/task`).map((task) =>
    readFileSync(`/proc/${pid}/task/${task}/children`, 'utf8'),
  );
  return lists.flatMap((list) => list.match(/\d+/g) ?? []).map(Number);
}
