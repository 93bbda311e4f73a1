import { addAbortListener } from 'node:events';
import { closeSync, constants, openSync, writeSync } from 'node:fs';
import { type Frame, SEND } from '../launch/frames.ts';
import { type Entry, entrySchema } from '../launch/host/protocol.ts';
import type { Shell } from '../launch/shell.ts';
import { quoted } from '../launch/shell-words.ts';
import { FileTail } from '../local/file-tail.ts';
import { jsonIn } from '../results/logs/read-log.ts';

/** A container runtime may leave a script running after its connection has closed, so each ends by itself. */
const FOLLOWED_SECONDS = 600;

/**
 * Mirrors the journals of a job's tasks, and reads each entry once. Every byte is written at its own offset, so a connection
 * may break anywhere, and several processes may follow one run.
 */
export class JournalMirrors {
  readonly #folder: string;
  readonly #tails: readonly FileTail[];

  /**
   * @param folder The remote folder of the journals.
   * @param mirrors The local path for each rank.
   */
  constructor(folder: string, mirrors: readonly string[], onEntry: (rank: number, entry: Entry) => void) {
    this.#folder = folder;
    const read = (rank: number, line: string) => {
      const entry = entrySchema.safeParse(jsonIn(line)).data;
      if (entry !== undefined && (!('shard' in entry) || entry.shard === rank)) onEntry(rank, entry);
    };
    this.#tails = mirrors.map((mirror, rank) => new FileTail(mirror, (line) => read(rank, line)));
  }

  /** Reads what the mirrors have. */
  replay(): void {
    for (const tail of this.#tails) tail.poll();
  }

  /** Copies the journals up to their present ends. Throws PEER_FAILED. */
  update(shell: Shell): Promise<void> {
    return shell.run(this.#script(1), this.#receiver());
  }

  /** Copies the journals as they grow, until the signal aborts or the connection ends. */
  async follow(shell: Shell, signal: AbortSignal): Promise<void> {
    let drop = () => {};
    using _ = addAbortListener(signal, () => drop());
    await shell.connect(this.#script(FOLLOWED_SECONDS), this.#receiver(), (remote) => {
      drop = () => remote.abandon('');
      if (signal.aborted) drop();
    });
  }

  /** Each pass sends what the journals have gained, and keeps their offsets in the positional parameters. */
  #script(passes: number): string {
    this.replay();
    return `cd ${quoted(this.#folder)} 2>/dev/null || exit 0;
      set -- ${this.#tails.map(({ offset }) => offset).join(' ')};
      pass=0;
      while frame alive $pass; do
        rank=0; offsets=; ls >/dev/null;
        for offset; do
          count=0; [ -e $rank.journal ] && count=$(($(wc -c <$rank.journal) - offset));
          if [ $count -gt 0 ]; then
            frame journal "$rank $offset";
            tail -c +$((offset + 1)) $rank.journal 2>/dev/null | head -c $count | ${SEND};
            offset=$((offset + count));
          fi;
          offsets="$offsets $offset"; rank=$((rank + 1));
        done;
        set -- $offsets;
        pass=$((pass + 1)); [ $pass -lt ${passes} ] || break;
        sleep 1;
      done;
      true;`;
  }

  #receiver(): (frame: Frame) => void {
    let tail: FileTail | undefined;
    let offset = 0;
    return ({ kind, payload }) => {
      if (kind === 'journal') {
        const [rank = -1, from = 0] = payload.split(' ').map(Number);
        tail = this.#tails[rank];
        offset = from;
      }
      if (kind !== 'data' || tail === undefined || offset > tail.offset) return;
      const bytes = Buffer.from(payload, 'base64');
      const descriptor = openSync(tail.path, constants.O_WRONLY | constants.O_CREAT);
      const written = writeSync(descriptor, bytes, 0, bytes.length, offset);
      closeSync(descriptor);
      if (written < bytes.length) throw new Error(`cannot write ${tail.path}; the run goes on`);
      offset += written;
      tail.poll();
    };
  }
}
