import { createWriteStream } from 'node:fs';
import { PassThrough } from 'node:stream';
import { finished } from 'node:stream/promises';
import { setTimeout as delay } from 'node:timers/promises';
import type { PeerEvent } from '../../../peer/events/events.ts';
import { parseEvent } from '../../local/event-schema.ts';
import { LineSplitter } from '../../local/line-splitter.ts';
import { MAX_LINE_BYTES } from '../../local/peer-process.ts';
import type { ProcessEnd } from '../../sinks/run-metrics.ts';
import type { Frame } from '../../ssh/frames.ts';
import type { RemoteFolder } from '../../ssh/remote-folder.ts';
import type { RemoteEnd } from '../../ssh/remote-host.ts';
import { prefixLines } from '../prefix-lines.ts';
import type { ScriptComponents } from '../script-run.ts';
import type { Attempt, Followed } from './host-scripts.ts';
import { followScript, stopScript } from './host-scripts.ts';

const RECONNECT_MS = 2_000;
/** Time for a peer to deliver its last updates and write a checkpoint. */
const STOP_SECONDS = 25;

export interface RemoteCopyInit extends Pick<ScriptComponents, 'output' | 'notify'> {
  readonly index: number;
  readonly attempt: Attempt;
  readonly outputFile: string;
  readonly onEvent: (event: PeerEvent) => void;
  /** Whether a host that does not answer is still worth waiting for. */
  readonly isWanted: () => boolean;
}

/** One process of a user's script on a host. A new connection goes on where a broken one has stopped. */
export class RemoteCopy {
  /** Resolves with null if the host was given up, and without a code if it has rebooted. */
  readonly ended: Promise<ProcessEnd | null>;
  readonly #folder: RemoteFolder;
  readonly #init: RemoteCopyInit;
  readonly #offsets: Record<Followed, number> = { output: 0, events: 0 };
  readonly #output = new PassThrough();
  readonly #events: LineSplitter;
  #exit: ProcessEnd | null = null;
  isLost = false;
  #isStopping = false;

  constructor(folder: RemoteFolder, init: RemoteCopyInit) {
    this.#folder = folder;
    this.#init = init;
    const onLine = (line: string) => {
      const event = parseEvent(line);
      if (event !== null) init.onEvent(event);
    };
    this.#events = new LineSplitter(MAX_LINE_BYTES, onLine, () => {});
    prefixLines(this.#output, `[${init.index}] `, init.output.stdout);
    const saved = createWriteStream(init.outputFile, { flags: 'a' });
    saved.on('error', ({ code }: NodeJS.ErrnoException) =>
      init.notify(`warning: cannot write ${init.outputFile} (${code})`),
    );
    this.#output.on('data', (text) => saved.write(text)).on('end', () => saved.end());
    this.ended = this.#follow().finally(() => {
      this.#output.end();
      return finished(saved).catch(() => {});
    });
  }

  /** A host that is out of reach is asked again when it responds. */
  async stop(): Promise<void> {
    const { host, path } = this.#folder;
    this.#isStopping = true;
    await host.run(stopScript(path, this.#init.attempt.name, STOP_SECONDS)).catch(() => {});
  }

  async #follow(): Promise<ProcessEnd | null> {
    const { notify, isWanted } = this.#init;
    for (;;) {
      const isLastTry = this.isLost && !isWanted();
      const { message } = await this.#connect();
      if (this.#exit !== null || (isLastTry && this.isLost)) return this.#exit;
      if (!this.isLost) notify(`lost ${this.#folder.host.name} (${message}); reconnecting`);
      this.isLost = true;
      await delay(RECONNECT_MS);
    }
  }

  #connect(): Promise<RemoteEnd> {
    const { host, path } = this.#folder;
    const remote = host.start(followScript(path, this.#init.attempt, this.#offsets), (frame) => this.#receive(frame));
    const watchdog = setInterval(() => {
      if (remote.silentSeconds >= host.timeoutSeconds) remote.abandon(`no answer for ${host.timeoutSeconds} s`);
      else if (remote.hasBegun) this.#noteAnswer();
    }, 1_000);
    return remote.ended.finally(() => clearInterval(watchdog));
  }

  #noteAnswer(): void {
    if (!this.isLost) return;
    this.isLost = false;
    this.#init.notify(`${this.#folder.host.name} is responding again`);
    if (this.#isStopping) void this.stop();
  }

  #receive({ kind, payload }: Frame): void {
    this.#noteAnswer();
    if (kind === 'ended') this.#exit = { code: /^\d+$/.test(payload) ? Number(payload) : null, signal: null };
    if (kind !== 'output' && kind !== 'events') return;
    const bytes = Buffer.from(payload, 'base64');
    this.#offsets[kind] += bytes.length;
    if (kind === 'output') this.#output.write(bytes);
    else this.#events.push(bytes);
  }
}
