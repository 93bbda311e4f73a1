/**
 * The framing between `murmur launch` and a script on a host.
 *
 * A login shell may print anything at any time, and may read standard input. A frame is therefore one line, `TAG KIND
 * PAYLOAD`, with a tag that is random for each connection, and all other output is discarded. The script sends `begin`,
 * skips its input up to a line that holds the tag, runs, and sends `exit` with its status. Its standard error arrives
 * as `error` frames.
 */
import { MAX_LINE_BYTES } from '../local/supervised-peer.ts';
import { oneLine } from './shell-words.ts';

/** Encodes its input as `data` frames. Each fits in one atomic pipe write, so other output cannot be interleaved with it. */
export const SEND = `base64 | tr -d "\\r\\n" | fold -w 960 | awk -v tag="$tag" '{ print tag, "data", $0; fflush() }' >&4`;

export interface Frame {
  readonly kind: string;
  readonly payload: string;
}

/**
 * Wraps an sh script, which can then call `frame KIND PAYLOAD` and `... | relay KIND`, or write frames with `$tag` to
 * descriptor 4. The tag is split in two in the script's text, so that an echo of the command is not mistaken for a
 * frame.
 */
export function framedScript(tag: string, script: string): string {
  return oneLine(String.raw`
    trap "" HUP PIPE;
    PATH=$PATH:/usr/bin:/bin;
    tag=${tag.slice(0, 1)}""${tag.slice(1)};
    exec 4>&1;
    frame() { printf "%s %s %s\n" "$tag" "$1" "$2" >&4 2>/dev/null; };
    relay() { while IFS= read -r line || [ -n "$line" ]; do frame "$1" "$line"; done; };
    main() { ${script} };
    frame begin;
    while read -r line && [ "$line" != "$tag" ]; do :; done;
    frame exit "$({ { (main) 2>&1 >/dev/null 5>&-; echo $? >&5; } | relay error; } 5>&1)"`);
}

/** Extracts the frames from a byte stream, in bounded memory. A frame longer than `MAX_LINE_BYTES` is discarded. */
export class FrameReader {
  readonly #prefix: Buffer;
  #rest: Buffer = Buffer.alloc(0);

  constructor(tag: string) {
    this.#prefix = Buffer.from(`${tag} `);
  }

  /** Returns the frames that `chunk` completes. */
  push(chunk: Buffer): Frame[] {
    const bytes = Buffer.concat([this.#rest, chunk]);
    const frames: Frame[] = [];
    let position = 0;
    let start = bytes.indexOf(this.#prefix);
    while (start !== -1) {
      const end = bytes.indexOf('\n', start);
      if (end === -1) break;
      const line = bytes.toString('utf8', start + this.#prefix.length, end);
      const [kind = ''] = line.split(' ', 1);
      frames.push({ kind, payload: line.slice(kind.length + 1) });
      position = end + 1;
      start = bytes.indexOf(this.#prefix, position);
    }
    const isOpen = start !== -1 && bytes.length - start <= MAX_LINE_BYTES;
    this.#rest = bytes.subarray(isOpen ? start : Math.max(position, bytes.length - this.#prefix.length));
    return frames;
  }
}
