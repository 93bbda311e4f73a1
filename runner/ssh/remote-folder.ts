import { createHash } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { isFailure } from '../../src/support/errors.ts';
import { FILES } from './agent/protocol.ts';
import { Download, MAX_DOWNLOAD_BYTES } from './download.ts';
import type { Frame } from './frames.ts';
import { REMOVE_SECRETS, RUNNING, SEND } from './host-scripts.ts';
import type { RemoteHost } from './remote-host.ts';
import { quoted } from './shell-words.ts';

const FETCH_ATTEMPTS = 3;
const RETRY_MS = 1_000;

/** Defines `digest FILE`, which prints the SHA-256 with whichever tool the host has. */
const DIGEST =
  'digest() { { sha256sum || shasum -a 256 || openssl dgst -sha256 -r; } <"$1" 2>/dev/null | cut -c 1-64; };';

/** The folder of one launch on one host. */
export class RemoteFolder {
  readonly host: RemoteHost;
  readonly path: string;

  constructor(host: RemoteHost, path: string) {
    this.host = host;
    this.path = path;
  }

  /**
   * Creates a temporary folder with verified copies of `files`, over one connection. If that fails, a folder that existed
   * already keeps its files, which may include checkpoints. Throws PEER_FAILED.
   *
   * @param name The folder's name, or the absolute path that an earlier call has returned.
   */
  static async create(
    host: RemoteHost,
    name: string,
    files: ReadonlyMap<string, Uint8Array>,
    onProgress?: (bytes: number, total: number) => void,
  ): Promise<RemoteFolder> {
    let offset = 1;
    const unpack = [...files].map(([file, content]) => {
      const sha256 = createHash('sha256').update(content).digest('hex');
      const statement = `unpack ${quoted(file)} ${offset} ${content.length} ${sha256};`;
      offset += content.length;
      return statement;
    });
    const script = `${DIGEST}
      folder=${name.startsWith('/') ? quoted(name) : `\${TMPDIR:-/tmp}/${name}`};
      umask 077;
      existed=false; [ -d "$folder" ] && existed=true;
      mkdir -p "$folder" && cd "$folder" && folder=$PWD || exit;
      [ -O . ] || { echo "$folder belongs to another user" >&2; exit 1; };
      fail() { echo "$1" >&2; rm -f upload unverified; $existed || rm -rf "$folder"; exit 1; };
      unpack() {
        tail -c +$2 upload 2>/dev/null | head -c $3 >unverified;
        [ "$(digest unverified)" = $4 ] && mv unverified "$1" || fail "$1 did not arrive intact in $folder (is the disk full?)";
      };
      for tool in base64 fold awk; do command -v $tool || fail "$tool is not installed"; done;
      [ -n "$(digest /dev/null)" ] || fail "none of sha256sum, shasum and openssl is installed";
      while sleep 1 4>&- && [ -e upload ]; do frame alive "$(wc -c <upload)"; done 2>/dev/null &
      cat >upload;
      ${unpack.join(' ')}
      kill $! 2>/dev/null;
      rm upload;
      frame folder "$folder";`;
    let path = '';
    const onFrame = ({ kind, payload }: Frame) => {
      if (kind === 'folder') path = payload;
      if (kind === 'alive') onProgress?.(Number(payload), offset - 1);
    };
    await host.run(script, onFrame, Buffer.concat([...files.values()]));
    // Validate the path, because it is later deleted recursively.
    if (path.startsWith('/') && (path === name || path.endsWith(`/${name}`))) return new RemoteFolder(host, path);
    throw host.failure({ status: null, message: 'did not report its working folder' });
  }

  /** Returns whether an agent runs in the folder, or else whether it has checkpoints. Throws PEER_FAILED. */
  async inspect(): Promise<string> {
    let found = 'nothing';
    const script = `${RUNNING} cd ${quoted(this.path)} 2>/dev/null || exit 0;
      if running; then frame found running; elif [ -d ${FILES.state} ]; then frame found checkpoints; fi;`;
    await this.host.run(script, ({ kind, payload }) => {
      if (kind === 'found') found = payload;
    });
    return found;
  }

  /** Copies files to their local paths, where each appears only once its length and SHA-256 match. Throws if any is missing. */
  async fetch(targets: ReadonlyMap<string, string>): Promise<void> {
    const missing = new Map(targets);
    for (let attempt = 1; missing.size > 0; attempt++) {
      try {
        await this.#fetchOnce(missing);
      } catch (error) {
        if (attempt === FETCH_ATTEMPTS || this.host.isUnresponsive) throw error;
        await delay(attempt * RETRY_MS);
      }
    }
  }

  /**
   * Deletes the folder, or only its secrets. Throws PEER_FAILED.
   *
   * @param journal If given, nothing happens once a launch with another journal has taken the folder over.
   */
  release(journal: string | null, keepsFiles: boolean): Promise<void> {
    return this.host.run(`cd ${quoted(this.path)} 2>/dev/null || exit 0;
      ${journal === null ? '' : `grep -q ${journal} ${FILES.job} || exit 0;`}
      ${keepsFiles ? REMOVE_SECRETS : `cd / && rm -rf ${quoted(this.path)};`}`);
  }

  async #fetchOnce(missing: Map<string, string>): Promise<void> {
    const script = `${DIGEST}
      cd ${quoted(this.path)} || exit;
      n=0;
      while IFS= read -r file; do
        if [ -f "$file" ] && [ $(wc -c <"$file") -le ${MAX_DOWNLOAD_BYTES} ]; then
          frame file "$(($(wc -c <"$file"))) $(digest "$file") $n";
          <"$file" ${SEND};
          frame sent;
        fi;
        n=$((n + 1));
      done;`;
    const files = [...missing.keys()].filter((file) => !file.includes('\n'));
    let current = null as { file: string; download: Download } | null;
    const onFrame = ({ kind, payload }: Frame) => {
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
    await this.host
      .run(script, onFrame, Buffer.from(`${files.join('\n')}\n`))
      .finally(() => current?.download.discard());
    if (missing.size > 0) throw new Error(`it is missing, or larger than ${MAX_DOWNLOAD_BYTES / 2 ** 30} GiB`);
  }
}

export function reasonOf(error: unknown): string {
  return isFailure(error) && error.failure.code === 'PEER_FAILED' ? error.failure.problem : (error as Error).message;
}
