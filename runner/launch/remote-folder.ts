import { createHash } from 'node:crypto';
import { createReadStream, lstatSync } from 'node:fs';
import { posix } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { isFailure } from '../../src/support/errors.ts';
import { formatBytes } from '../../src/support/format.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { Download, MAX_DOWNLOAD_BYTES, saveLink } from './download.ts';
import { type Frame, SEND } from './frames.ts';
import { FILES, MURMUR_MODULE } from './host/protocol.ts';
import type { Shell } from './shell.ts';
import { quoted } from './shell-words.ts';

/** The parent of the runs' folders, following the XDG specification. */
export const RUNS_FOLDER = `"\${XDG_STATE_HOME:-$HOME/.local/state}/murmuration/runs"`;
const PROGRESS_INTERVAL_MS = 5_000;
const FETCH_ATTEMPTS = 3;
const RETRY_MS = 1_000;
/** A folder with more new files stays on its host. */
const MAX_LISTED_FILES = 200_000;

/** Defines `digest FILE`, which prints the SHA-256 with whichever tool the host has. */
const DIGEST =
  'digest() { { sha256sum || shasum -a 256 || openssl dgst -sha256 -r; } <"$1" 2>/dev/null | cut -c 1-64; };';
/** Succeeds if a peer has written a checkpoint in the current folder. */
export const HAS_CHECKPOINTS = `[ -n "$(find ${FILES.state} -name checkpoint 2>/dev/null | head -n 1)" ]`;

/** Defines `ours`, which holds unless a launch with another journal has taken the folder over. */
export function defineOurs(journal: string): string {
  return `ours() { grep -q ${journal} ${FILES.job} || ! grep -q '"journal"' ${FILES.job}; } 2>/dev/null;`;
}

export type Files = ReadonlyMap<string, Uint8Array>;

export interface UploadOptions {
  /** A script to run in the folder afterward, over the same connection. */
  readonly afterward?: string;
  readonly onFrame?: (frame: Frame) => void;
  readonly onProgress?: (bytes: number, total: number) => void;
}

export interface FolderContents {
  /** All files but the checkpoints, the unchanged files of the working copy, and the models of an earlier launch. */
  readonly files: readonly string[];
  readonly hasCheckpoints: boolean;
}

/** The folder of a launch on one host, or the one that all peers of a job share. */
export class RemoteFolder<Host extends Shell = Shell> {
  readonly host: Host;
  readonly path: string;

  constructor(host: Host, path: string) {
    this.host = host;
    this.path = path;
  }

  /** Adds verified copies of `files`. Throws PEER_FAILED, also if the folder has been deleted. */
  upload(files: Files, options: UploadOptions = {}): Promise<void> {
    return upload(this.host, `folder=${quoted(this.path)}; cd "$folder" || exit;`, files, options);
  }

  /** Returns null if the folder is gone, or belongs to a launch with another journal. Throws if it cannot be listed. */
  async list(journal: string): Promise<FolderContents | null> {
    // Without the marker or without `-cnewer`, the whole copy is listed.
    const script = `${defineOurs(journal)}
      cd ${quoted(this.path)} 2>/dev/null && ours || exit 0;
      frame found "$(${HAS_CHECKPOINTS} && echo checkpoints)";
      changed="-cnewer ${FILES.copied}"; find ${FILES.copied} $changed >/dev/null 2>&1 || changed=;
      recent="-newer ${FILES.job}"; [ -s ${FILES.job} ] || recent=;
      {
        find . -type d \\( -path "./${FILES.state}/[0-9]*" -o -path ./${FILES.installed} -exec test -e {}/${MURMUR_MODULE} -o -e {}/murmuration/sidecar.mjs \\; \\) -prune -o \\( -type f -o -type l \\) \\(
          -path "./${FILES.work}/*" $changed -o -path "./${FILES.models}/[0-9]*.mur" $recent -o
          ! -path "./${FILES.work}/*" ! -path "./${FILES.models}/[0-9]*.mur" \\) -print && echo end;
      } | awk -v tag="$tag" '{ print tag, "name", $0; fflush() }' >&4;`;
    const names: string[] = [];
    let found = null as string | null;
    await this.host.run(script, ({ kind, payload }) => {
      if (kind === 'found') found = payload;
      if (kind === 'name' && names.push(payload) > MAX_LISTED_FILES) throw new Error('it has too many files');
    });
    if (found === null) return null;
    if (names.pop() !== 'end') throw new Error('some of its files cannot be listed');
    return { files: names.map((name) => name.replace(/^\.\//, '')), hasCheckpoints: found === 'checkpoints' };
  }

  /**
   * Copies files to their local paths, where each appears only once its length and SHA-256 match. A local file that is
   * equal stays. Throws if any is missing.
   */
  async fetch(targets: ReadonlyMap<string, string>): Promise<void> {
    const missing = new Map(targets);
    for (let attempt = 1; missing.size > 0; attempt++) {
      try {
        await this.#fetchOnce(missing);
      } catch (error) {
        if (attempt === FETCH_ATTEMPTS || this.host.isUnreachable) throw error;
        await delay(attempt * RETRY_MS);
      }
    }
  }

  async #fetchOnce(missing: Map<string, string>): Promise<void> {
    const script = `${DIGEST}
      cd ${quoted(this.path)} || exit;
      n=0;
      while read -r known && IFS= read -r file; do
        if [ -h "$file" ]; then frame link "$n $(readlink "$file")";
        elif [ -f "$file" ] && [ $(wc -c <"$file") -le ${MAX_DOWNLOAD_BYTES} ]; then
          sha256=$(digest "$file");
          if [ "$sha256" = "$known" ]; then frame equal $n; else
            frame file "$(($(wc -c <"$file"))) $sha256 $n";
            <"$file" ${SEND};
            frame sent;
          fi;
        fi;
        n=$((n + 1));
      done;`;
    const files = [...missing.keys()].filter((file) => !file.includes('\n'));
    let requests = '';
    for (const file of files) requests += `${await digestOf(missing.get(file)!)}\n${file}\n`;
    let current = null as { file: string; download: Download } | null;
    const onFrame = ({ kind, payload }: Frame) => {
      const link = kind === 'link' ? files[Number.parseInt(payload, 10)] : undefined;
      if (link !== undefined && missing.has(link)) {
        saveLink(missing.get(link)!, payload.replace(/^\d+ /, ''), posix.dirname(`${this.path}/${link}`));
        missing.delete(link);
      }
      if (kind === 'equal') missing.delete(files[Number(payload)] ?? '');
      const file = kind === 'file' && current === null ? files[Number(payload.split(' ')[2])] : undefined;
      if (file !== undefined) {
        current = { file, download: new Download(missing.get(file)!) };
        current.download.expect(payload);
      }
      if (kind === 'data') current?.download.append(Buffer.from(payload, 'base64'));
      if (kind !== 'sent' || current === null) return;
      current.download.commit();
      current.download.discard();
      missing.delete(current.file);
      current = null;
    };
    await this.host.run(script, onFrame, Buffer.from(requests)).finally(() => current?.download.discard());
    const [first] = missing.keys();
    if (first !== undefined)
      throw new Error(
        `${first} is missing, is larger than ${MAX_DOWNLOAD_BYTES / 2 ** 30} GiB, or has a line break in its name`,
      );
  }
}

/** @param enter A script that enters `$folder`, and sets `existed=false` if it has created it. */
export function upload(host: Shell, enter: string, files: Files, options: UploadOptions): Promise<void> {
  let offset = 1;
  const unpack = [...files].map(([file, content]) => {
    const sha256 = createHash('sha256').update(content).digest('hex');
    const statement = `unpack ${quoted(file)} ${offset} ${content.length} ${sha256};`;
    offset += content.length;
    return statement;
  });
  const { upload: received, unverified } = FILES;
  const script = `${DIGEST}
    mask=$(umask); umask 077;
    existed=true;
    ${enter}
    fail() { echo "$1" >&2; rm -f ${received} ${unverified}; $existed || rm -rf "$folder"; exit 1; };
    unpack() {
      tail -c +$2 ${received} 2>/dev/null | head -c $3 >${unverified};
      [ "$(digest ${unverified})" = $4 ] && mv ${unverified} "$1" || fail "$1 did not arrive intact in $folder (is the disk full?)";
    };
    for tool in base64 fold awk find; do command -v $tool || fail "$tool is not installed"; done;
    [ -n "$(digest /dev/null)" ] || fail "none of sha256sum, shasum and openssl is installed";
    while sleep 1 4>&- && [ -e ${received} ]; do frame alive "$(wc -c <${received})"; done 2>/dev/null &
    cat >${received} || { cat >/dev/null; fail "cannot write in $folder (is the disk full?)"; };
    ${unpack.join(' ')}
    kill $! 2>/dev/null;
    rm ${received};
    umask $mask;
    ${options.afterward ?? ''}`;
  const onFrame = (frame: Frame) => {
    if (frame.kind === 'alive') options.onProgress?.(Number(frame.payload), offset - 1);
    else options.onFrame?.(frame);
  };
  return host.run(script, onFrame, Buffer.concat([...files.values()]));
}

async function digestOf(file: string): Promise<string> {
  if (!lstatSync(file, { throwIfNoEntry: false })?.isFile()) return 'none';
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(file)) hash.update(chunk);
  return hash.digest('hex');
}

export function reasonOf(error: unknown): string {
  return isFailure(error) && error.failure.code === 'PEER_FAILED' ? error.failure.problem : (error as Error).message;
}

/** Reports the progress of an upload that takes long. */
export function showingProgress({ name }: Shell, notify: (line: string) => void): UploadOptions {
  let reportedMs = systemClock.nowMs();
  return {
    onProgress: (bytes, total) => {
      if (systemClock.nowMs() - reportedMs < PROGRESS_INTERVAL_MS) return;
      reportedMs = systemClock.nowMs();
      notify(`sent ${formatBytes(bytes)} of ${formatBytes(total)} to ${name}`);
    },
  };
}
