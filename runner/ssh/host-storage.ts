/** Lists and removes what launches have left on a host. */
import { posix } from 'node:path';
import { FILES } from '../launch/host/protocol.ts';
import { HOST_FOLDER } from '../launch/launch-record.ts';
import { HAS_CHECKPOINTS, RUNS_FOLDER } from '../launch/remote-folder.ts';
import { quoted } from '../launch/shell-words.ts';
import { BOOT_ID, RUNNING } from './host-scripts.ts';
import type { RemoteHost } from './remote-host.ts';

const PACKAGES_FOLDER = `"\${XDG_CACHE_HOME:-$HOME/.cache}/murmuration/packages"`;
const PACKAGE = /^\/(.*\/)?murmuration\/packages\/\w[\w.+-]*$/;
/** Bounds the memory for a host's answer. */
const MAX_ITEMS = 10_000;
/** Defines `busy`. An agent on another host that shares the folder is known only by its heartbeat. */
const BUSY = `${RUNNING} busy() {
    running || { [ "$(cat ${FILES.boot})" != "${BOOT_ID}" ] && [ -n "$(find ${FILES.heartbeat} -mmin -2)" ]; };
  } 2>/dev/null;`;

export interface StoredItem {
  readonly host: string;
  readonly kind: 'run' | 'package';
  /** The name of the run's folder on its launcher if the host knows it, or else that of the item's own folder. */
  readonly name: string;
  /** A package counts as running while any run of the host does. */
  readonly state: 'running' | 'has checkpoints' | 'unused';
  readonly bytes: number;
  readonly path: string;
}

/** Throws PEER_FAILED. */
export async function listStorage(host: RemoteHost): Promise<StoredItem[]> {
  const script = `${BUSY}
    used=unused;
    report() { frame $1 "$2 $(($(du -sk . 2>/dev/null | cut -f 1) + 0)) $(cat ${FILES.name} 2>/dev/null) $PWD"; };
    for each in ${RUNS_FOLDER}/murmuration-* "\${TMPDIR:-/tmp}"/murmuration-*; do
      [ -O "$each" ] && cd "$each" 2>/dev/null || continue;
      if busy; then used=running; report run running; elif ${HAS_CHECKPOINTS}; then report run checkpoints; else report run unused; fi;
    done;
    for each in ${PACKAGES_FOLDER}/*; do cd "$each" 2>/dev/null && report package $used; done;
    true;`;
  const items: StoredItem[] = [];
  await host.run(script, ({ kind, payload }) => {
    const [, state, kibibytes, name, path = ''] = /^(\w+) (\d+) ([\w-]*) (.+)$/.exec(payload) ?? [];
    // The paths are checked, because they may be deleted recursively.
    const isValid = (kind === 'run' && HOST_FOLDER.test(path)) || (kind === 'package' && PACKAGE.test(path));
    if (!isValid || items.length >= MAX_ITEMS) return;
    items.push({
      host: host.name,
      kind,
      name: name || posix.basename(path),
      state: state === 'running' ? 'running' : state === 'checkpoints' ? 'has checkpoints' : 'unused',
      bytes: 1024 * Number(kibibytes),
      path,
    });
  });
  return items;
}

/** Throws PEER_FAILED, also if an agent has been started in one of the folders meanwhile. */
export function removeItems(host: RemoteHost, items: readonly StoredItem[]): Promise<void> {
  return host.run(`${BUSY}
    for each in ${items.map(({ path }) => quoted(path)).join(' ')}; do
      cd "$each" 2>/dev/null || continue;
      if busy; then echo "$each is in use" >&2; exit 1; fi;
      cd / && rm -rf "$each" || exit;
      frame removed;
    done;`);
}
