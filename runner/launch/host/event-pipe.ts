import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, mkdtempSync, openSync, rmSync } from 'node:fs';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

/** A process that has left its group may hold the pipe open. */
const CLOSE_TIMEOUT_MS = 3_000;

/** A named pipe that a script takes for its event log. Unlike a file, it does not grow, and works on a full disk. */
export class EventPipe {
  readonly path: string;
  readonly #reader: Socket;
  /** Keeps the pipe from ending while the script has not opened it. */
  readonly #writer: number;

  constructor(shard: number, onData: (chunk: Buffer) => void) {
    const name = `events-${shard}.jsonl`;
    // Some network file systems have no named pipes.
    const path = createPipe(resolve(name)) ?? createPipe(join(mkdtempSync(join(tmpdir(), 'murmur-')), name));
    if (path === null) throw new Error('cannot create a named pipe with mkfifo');
    this.path = path;
    const fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
    this.#writer = openSync(path, constants.O_WRONLY);
    this.#reader = new Socket({ fd, writable: false }).on('data', onData);
  }

  /** Reads what is left, and removes the pipe. */
  async close(): Promise<void> {
    closeSync(this.#writer);
    await Promise.race([once(this.#reader, 'close'), delay(CLOSE_TIMEOUT_MS)]);
    this.#reader.destroy();
    const folder = dirname(this.path);
    rmSync(folder === process.cwd() ? this.path : folder, { recursive: true, force: true });
  }
}

function createPipe(path: string): string | null {
  rmSync(path, { force: true });
  return spawnSync('mkfifo', [path]).status === 0 ? path : null;
}
