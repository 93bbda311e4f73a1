import { createHash } from 'node:crypto';
import { closeSync, fsyncSync, openSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { isFailure } from '../../src/support/errors.ts';
import type { Frame } from './frames.ts';
import type { RemoteHost, RemoteProcess } from './remote-host.ts';
import { quoted } from './shell-words.ts';

/** The folder for the models, on the hosts and in the run's folder. */
export const REPLICAS = 'replicas';
/** The download limit: the largest model takes 1.5 GiB. */
const MAX_MODEL_BYTES = 2 ** 31;
const FETCH_ATTEMPTS = 3;
const RETRY_MS = 1_000;

/** Defines `digest FILE`, which prints the SHA-256 with whichever tool the host has. */
const DIGEST =
  'digest() { { sha256sum || shasum -a 256 || openssl dgst -sha256 -r; } <"$1" 2>/dev/null | cut -c 1-64; };';

export interface FetchResult {
  /** Whether a verified copy is on the local disk. */
  readonly isFetched: boolean;
  /** Why the host may still hold a model that has no local copy, or null if it holds none. */
  readonly problem: string | null;
}

/** The working folder of one launch on one host. It is deleted only when every model in it has a verified copy. */
export class RemoteFolder {
  readonly host: RemoteHost;
  readonly path: string;
  /** The shards whose peer was started and whose model may exist only on this host. */
  readonly #unsaved = new Set<number>();
  readonly #fetched: number[] = [];
  #lastFetch: Promise<unknown> = Promise.resolve();

  private constructor(host: RemoteHost, path: string) {
    this.host = host;
    this.path = path;
  }

  /**
   * Creates a temporary folder with verified copies of `files`, over one connection. If that fails, a folder that existed
   * already keeps its files, which may include checkpoints. Throws PEER_FAILED.
   */
  static async create(host: RemoteHost, name: string, files: ReadonlyMap<string, Uint8Array>): Promise<RemoteFolder> {
    let offset = 1;
    const unpack = [...files].map(([file, content]) => {
      const sha256 = createHash('sha256').update(content).digest('hex');
      const statement = `unpack ${quoted(file)} ${offset} ${content.length} ${sha256};`;
      offset += content.length;
      return statement;
    });
    const script = `${DIGEST}
      folder=\${TMPDIR:-/tmp}/${name};
      umask 077;
      existed=false; [ -d "$folder" ] && existed=true;
      mkdir -p "$folder" && cd "$folder" && folder=$PWD || exit;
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
    };
    await host.run(script, onFrame, Buffer.concat([...files.values()]));
    // Validate the path, because it is later deleted recursively.
    if (path.startsWith('/') && path.endsWith(`/${name}`)) return new RemoteFolder(host, path);
    throw host.failure({ status: null, message: 'did not report its working folder' });
  }

  /** Where the model of `shard` is written, for messages. */
  locationOf(shard: number): string {
    return `${this.path}/${REPLICAS}/${shard}.mur on ${this.host.name}`;
  }

  /**
   * Runs a peer in this folder, with a heartbeat. The peer gets SIGTERM when the connection's input closes or when
   * `fetch` finds it still running. It never gets a second SIGTERM, which would kill it before it saves its model.
   */
  startPeer(shard: number, command: string, onLine: (line: string) => void): RemoteProcess {
    const script = `cd ${quoted(this.path)} || exit;
      echo $$ >${shard}.running;
      stop() { mkdir ${shard}.stopped && kill $peer; };
      exec 3<&0;
      {
        ${command} </dev/null 3<&- 4>&- &
        peer=$!;
        { cat <&3; stop; } >/dev/null 2>&1 4>&- &
        input=$!;
        beats=0;
        while sleep 1 4>&- && kill -0 $peer; do
          [ -e ${shard}.stop ] && stop;
          beats=$((beats + 1));
          frame alive $beats;
        done >/dev/null 2>&1 &
        wait $peer;
        echo $? >${shard}.status;
        kill $input $! 2>/dev/null;
      } | relay output;
      rm ${shard}.running;
      read -r status <${shard}.status;
      exit \${status:-1};`;
    const remote = this.host.start(script, ({ kind, payload }) => {
      if (kind === 'output') onLine(payload);
    });
    this.#unsaved.add(shard);
    return remote;
  }

  /**
   * Copies the model of `shard` to `target`, which appears only once its length and SHA-256 match. A peer that still
   * runs is stopped and gets `waitSeconds` to save. Fetches from one host take turns, since sshd limits concurrent
   * logins.
   */
  fetch(shard: number, target: string, waitSeconds: number): Promise<FetchResult> {
    const result = this.#lastFetch.then(() => this.#fetchWithRetries(shard, target, waitSeconds));
    this.#lastFetch = result;
    return result;
  }

  /** Deletes the folder unless it may hold the only copy of a model. Returns a warning if the deletion fails. */
  async remove(): Promise<string | null> {
    if (this.#unsaved.size > 0) return null;
    const script = `cd ${quoted(this.path)} || exit 0;
      ${this.#fetched.map((shard) => `rm -f ${REPLICAS}/${shard}.mur;`).join(' ')}
      for file in ${REPLICAS}/*.mur; do if [ -e "$file" ]; then echo "$file was not fetched" >&2; exit 1; fi; done;
      cd / && rm -rf ${quoted(this.path)};`;
    return this.host.run(script).then(
      () => null,
      (error) => `${this.path} on ${this.host.name} was not removed: ${reasonOf(error)}`,
    );
  }

  async #fetchWithRetries(shard: number, target: string, waitSeconds: number): Promise<FetchResult> {
    let problem = 'the host does not answer';
    for (let attempt = 0; attempt < FETCH_ATTEMPTS && !this.host.isUnresponsive; attempt++) {
      await delay(attempt * RETRY_MS);
      try {
        return await this.#fetchOnce(shard, target, waitSeconds);
      } catch (error) {
        problem = reasonOf(error);
      }
    }
    return { isFetched: false, problem };
  }

  async #fetchOnce(shard: number, target: string, waitSeconds: number): Promise<FetchResult> {
    const file = `${REPLICAS}/${shard}.mur`;
    // Each line is written at once and fits in one atomic pipe write, so other output cannot be interleaved with it.
    const script = `${DIGEST}
      cd ${quoted(this.path)} || exit;
      running() { kill -0 "$(cat ${shard}.running)"; } 2>/dev/null;
      waited=0;
      running && touch ${shard}.stop;
      while running && [ $waited -lt ${waitSeconds} ]; do sleep 1; waited=$((waited + 1)); frame alive $waited; done;
      running && frame running;
      if [ -f ${file} ]; then
        frame file "$(($(wc -c <${file}))) $(digest ${file})";
        base64 <${file} | tr -d "\\r\\n" | fold -w 960 | awk -v tag="$tag" '{ print tag, "data", $0; fflush() }' >&4;
      else frame absent; fi;`;
    const download = new Download(target);
    const kinds = new Set<string>();
    try {
      await this.host.run(script, ({ kind, payload }) => {
        if (kind === 'file') download.expect(payload);
        else if (kind === 'data') download.append(Buffer.from(payload, 'base64'));
        else if (kind === 'absent' || kind === 'running') kinds.add(kind);
      });
      if (!kinds.has('absent')) download.commit();
    } finally {
      download.discard();
    }
    const isFetched = !kinds.has('absent');
    if (kinds.has('running')) return { isFetched, problem: 'its peer is still running' };
    this.#unsaved.delete(shard);
    if (isFetched) this.#fetched.push(shard);
    return { isFetched, problem: null };
  }
}

/**
 * A download that gets its final name only once it is verified and flushed. Synchronous writes provide backpressure.
 */
class Download {
  readonly #target: string;
  readonly #draft: string;
  readonly #descriptor: number;
  readonly #hash = createHash('sha256');
  #expectedBytes = 0;
  #expectedDigest = '';
  #bytes = 0;

  constructor(target: string) {
    this.#target = target;
    this.#draft = `${target}.part`;
    this.#descriptor = openSync(this.#draft, 'w');
  }

  /** @param header the length and the SHA-256, separated by a space */
  expect(header: string): void {
    const [length, digest = ''] = header.split(' ');
    this.#expectedBytes = Number(length) || 0;
    this.#expectedDigest = digest;
    if (this.#expectedBytes > MAX_MODEL_BYTES)
      throw new Error(`the file is larger than ${MAX_MODEL_BYTES / 2 ** 20} MiB`);
  }

  append(bytes: Buffer): void {
    this.#bytes += bytes.length;
    if (this.#bytes > this.#expectedBytes)
      throw new Error(`received more than the expected ${this.#expectedBytes} bytes`);
    this.#hash.update(bytes);
    writeFileSync(this.#descriptor, bytes);
  }

  commit(): void {
    if (this.#bytes !== this.#expectedBytes) throw new Error(`${this.#bytes} of ${this.#expectedBytes} bytes arrived`);
    if (this.#hash.digest('hex') !== this.#expectedDigest) throw new Error('the copy has a different SHA-256');
    fsyncSync(this.#descriptor);
    renameSync(this.#draft, this.#target);
  }

  /** Releases the file, and deletes it unless it was committed. */
  discard(): void {
    closeSync(this.#descriptor);
    rmSync(this.#draft, { force: true });
  }
}

function reasonOf(error: unknown): string {
  return isFailure(error) && error.failure.code === 'PEER_FAILED' ? error.failure.problem : (error as Error).message;
}
