import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { jsonIn } from '../../runner/results/logs/read-log.ts';
import { HEARTBEAT, HEARTBEAT_MS, type Request, type RequestOf } from '../process/messages.ts';

export type ClientMessage = Request | { readonly op: 'leave'; readonly reason: string };

/** One `join` of a simulated script, as `proxyToSimulator` passes it on. */
export class ClientConnection {
  /** The process that has joined. */
  readonly pid: number;
  readonly opening: RequestOf<'open'>;
  readonly #socket: Socket;
  readonly #lines: AsyncIterator<string>;
  #isPending = true;

  private constructor(socket: Socket, lines: AsyncIterator<string>, pid: number, opening: RequestOf<'open'>) {
    this.pid = pid;
    this.opening = opening;
    this.#socket = socket;
    this.#lines = lines;
    if (!opening.inGroup) return;
    const heartbeat = setInterval(() => this.#isPending && this.write(`${JSON.stringify(HEARTBEAT)}\n`), HEARTBEAT_MS);
    socket.on('close', () => clearInterval(heartbeat));
  }

  /** Waits for the `open` request. Returns null if the client leaves first. */
  static async accept(socket: Socket): Promise<ClientConnection | null> {
    const lines = createInterface({ input: socket })
      .on('error', () => {})
      [Symbol.asyncIterator]();
    const pid = Number(await read(lines));
    const first = (await read(lines)) as ClientMessage | null;
    if (first?.op === 'open') return new ClientConnection(socket, lines, pid, first);
    socket.end();
    return null;
  }

  /** Whether the client has yet to leave. */
  get isOpen(): boolean {
    return this.#socket.readable && this.#socket.writable;
  }

  write(line: string): void {
    if (this.#socket.writable) this.#socket.write(line);
  }

  /** Answers the pending request, and returns the next message. */
  async respond(response: object): Promise<ClientMessage> {
    this.#isPending = false;
    this.write(`${JSON.stringify(response)}\n`);
    const message = (await read(this.#lines)) as ClientMessage | null;
    this.#isPending = true;
    return message ?? { op: 'leave', reason: 'the training script has exited or was killed' };
  }

  end(lastLine = ''): void {
    this.#socket.end(lastLine);
  }
}

/** Returns null if the connection has ended, even in the middle of a line. */
function read(lines: AsyncIterator<string>): Promise<unknown> {
  return lines.next().then(
    ({ done, value }) => (done ? null : jsonIn(value)),
    () => null,
  );
}
