/** Finds the state folders that peers have left on hosts, and copies them between hosts. */
import { mkdtempDisposable, readFile } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { MAX_PEERS } from '../../src/config/swarm-config.ts';
import { DRAFT_PREFIX } from '../../src/system/disk.ts';
import { FILES, isRelativePath } from '../launch/host/protocol.ts';
import { RemoteFolder } from '../launch/remote-folder.ts';
import { quoted } from '../launch/shell-words.ts';
import type { RemoteHost } from './remote-host.ts';

/** Bounds the memory for a host's answer. */
const MAX_FILES = 16 * MAX_PEERS;

/** One peer's state folder, which has a checkpoint. */
export interface StoredState {
  readonly shard: number;
  readonly folder: RemoteFolder;
  readonly files: readonly string[];
  /** When its latest checkpoint was written, in seconds on the host's clock. */
  readonly savedAt: number;
  /** False if its host sees it only through a shared file system, in the run folder of another host. */
  readonly isUsable: boolean;
}

/**
 * Throws PEER_FAILED.
 *
 * @param parent The folder with one subfolder per shard. A relative path starts at the home folder.
 */
export async function findStates(host: RemoteHost, parent: string): Promise<StoredState[]> {
  const script = `cd; cd ${quoted(fromHome(parent))} 2>/dev/null || exit 0;
    frame folder "$PWD";
    find [0-9]* -type f ! -name 'lock*' ! -path '*/${DRAFT_PREFIX}*' 2>/dev/null |
      while IFS= read -r file; do frame file "$(date -r "$file" +%s) $file"; done;
    true;`;
  let path = '';
  const found: { shard: number; name: string; savedAt: number }[] = [];
  await host.run(script, ({ kind, payload }) => {
    if (kind === 'folder') path = payload;
    const [, savedAt, shard, name = ''] = /^(\d*) (\d{1,6})\/(.+)$/.exec(payload) ?? [];
    if (kind === 'file' && isRelativePath(name) && found.length < MAX_FILES)
      found.push({ shard: Number(shard), name, savedAt: Number(savedAt) });
  });
  const checkpoints = found.filter(({ name }) => posix.basename(name) === 'checkpoint');
  return [...new Set(checkpoints.map(({ shard }) => shard))].map((shard) => ({
    shard,
    isUsable: true,
    folder: new RemoteFolder(host, `${path}/${shard}`),
    files: found.flatMap((each) => (each.shard === shard ? each.name : [])),
    savedAt: Math.max(...checkpoints.flatMap((each) => (each.shard === shard ? each.savedAt : []))),
  }));
}

/**
 * Copies a state folder to the host that takes over its shard. An older state there is kept as `<shard>.old`. Throws.
 *
 * @param parent The user's own state folder, if any.
 * @param scratch A local folder for the transfer.
 */
export async function copyState(
  { shard, folder, files }: StoredState,
  target: RemoteFolder,
  { parent, scratch }: { readonly parent: string | null; readonly scratch: string },
): Promise<void> {
  await using local = await mkdtempDisposable(join(scratch, DRAFT_PREFIX));
  await folder.fetch(new Map(files.map((name, k) => [name, join(local.path, `${k}`)])));
  const contents = await Promise.all(
    files.map(async (_, k) => [`moved-${k}`, await readFile(join(local.path, `${k}`))] as const),
  );
  const moves = files.map(
    (name, k) =>
      `mkdir -p "$to.new"/${quoted(posix.dirname(name))} && mv "$folder/moved-${k}" "$to.new"/${quoted(name)}`,
  );
  const to = posix.join(parent === null ? `${target.path}/${FILES.state}` : fromHome(parent), `${shard}`);
  const afterward = `cd; to=${quoted(to.startsWith('/') ? to : `./${to}`)}; rm -rf "$to.new";
      ${moves.join(' && ')} || { rm -rf "$to.new" "$folder"/moved-*; exit 1; };
      if [ -e "$to" ]; then rm -rf "$to.old" && mv "$to" "$to.old" || exit; fi;
      mv "$to.new" "$to";`;
  await target.upload(new Map(contents), { afterward });
}

function fromHome(path: string): string {
  return path.startsWith('/') ? path : `./${path.replace(/^~(\/|$)/, '')}`;
}
