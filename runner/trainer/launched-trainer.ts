import { posix, relative, sep } from 'node:path';
import { START_FILE } from '../../scenarios/manifest.ts';
import { withStoredNames } from '../../src/former-names.ts';
import type { BackendName } from '../../trainer/compute/compute.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import { FILES, pathFromHome } from '../ssh/agent/protocol.ts';
import type { LaunchedWorkload } from '../ssh/launched-workload.ts';

export interface TrainerLaunchOptions {
  /** The data on each host. A relative path starts at the home folder. */
  readonly data?: string | undefined;
  readonly backend?: BackendName | undefined;
  /** The shell command that runs murmur on the hosts. By default, they run this build. */
  readonly murmur?: string | undefined;
}

/**
 * @param weights The initial weights, if the manifest has any.
 * @param copied The files of the working folder that the hosts get.
 */
export function launchedTrainer(
  planned: Manifest,
  weights: Uint8Array | null,
  { data, backend, murmur }: TrainerLaunchOptions,
  copied: readonly string[],
): LaunchedWorkload {
  const manifest = { ...planned, start: planned.start && { ...planned.start, path: START_FILE } };
  const { path, paths, testPath } = manifest.data;
  const places = {
    path: path && onHost(path, copied),
    ...(paths && { paths: paths.map((each) => onHost(each, copied)) }),
    ...(testPath && { testPath: onHost(testPath, copied) }),
  };
  const remote = { ...manifest, data: { ...manifest.data, ...places } };
  const files = new Map<string, Uint8Array>([['manifest.json', Buffer.from(JSON.stringify(withStoredNames(remote)))]]);
  if (weights !== null) files.set(START_FILE, weights);
  return {
    name: manifest.name,
    manifest,
    target: null,
    program: { kind: 'trainer', murmur: murmur ?? null },
    sources: {},
    files,
    invocationOf: ({ shard, localRank, host, state, listen, join }) => ({
      command: [
        ...['peer', '--json', '--run', 'manifest.json', '--key', FILES.key, '--replicas', FILES.models],
        ...['--shard', `${shard}`, '--state', state],
        ...listen.flatMap((address) => ['--listen', address]),
        ...join.flatMap((address) => ['--join', address]),
        ...(backend === undefined ? [] : ['--backend', backend]),
        ...(data === undefined ? [] : ['--data', pathFromHome(host.home, data)]),
      ],
      // torchrun sets the same variables. Peers on one host use them to divide its CPUs and GPUs.
      variables: {
        RANK: `${shard}`,
        WORLD_SIZE: `${manifest.peers}`,
        LOCAL_RANK: `${localRank}`,
        LOCAL_WORLD_SIZE: `${host.ports.length}`,
      },
    }),
  };
}

function onHost(path: string, copied: readonly string[]): string {
  const inside = relative(process.cwd(), path);
  const isCopied = copied.some((name) => inside === '' || name === inside || name.startsWith(inside + sep));
  return isCopied ? posix.join(FILES.work, inside) : path;
}
