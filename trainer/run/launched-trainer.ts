import { basename, posix, relative, resolve, sep } from 'node:path';
import { FILES } from '../../runner/launch/host/protocol.ts';
import type { LaunchedWorkload } from '../../runner/launch/launched-workload.ts';
import type { WorkingCopy } from '../../runner/launch/uploads.ts';
import type { DataFingerprint } from '../../runner/local/data-fingerprint.ts';
import { dataFingerprint } from '../../runner/local/data-fingerprint.ts';
import type { BackendName } from '../../src/config/backends.ts';
import { withoutSource } from '../../src/methods/method-code.ts';
import { refuseEmptyPath } from '../data/refuse-empty-path.ts';
import { pathsOfShard } from '../learner/run-data.ts';
import type { Manifest } from '../manifest.ts';
import { START_FILE } from '../resolver/manifest.ts';
import { methodsFiles } from './methods-file.ts';

export interface TrainerLaunchOptions {
  /** The data on each host. A relative path starts at the home folder. */
  readonly data?: string | undefined;
  readonly backend?: BackendName | undefined;
  /** The shell command that runs murmur on the hosts. By default, they run this build. */
  readonly murmur?: string | undefined;
}

/**
 * @param weights The initial weights, if the manifest has any.
 * @param copy What the hosts get of the working folder, if anything.
 */
export function launchedTrainer(
  planned: Manifest,
  weights: Uint8Array | null,
  { data, backend, murmur }: TrainerLaunchOptions,
  copy: WorkingCopy | null,
): LaunchedWorkload {
  refuseEmptyPath('--data', data);
  const manifest = { ...planned, start: planned.start && { ...planned.start, path: START_FILE } };
  const { path, paths, testPath } = manifest.data;
  const places = {
    path: path && onHost(path, copy),
    ...(paths && { paths: paths.map((each) => onHost(each, copy)) }),
    ...(testPath && { testPath: onHost(testPath, copy) }),
  };
  const remote = { ...manifest, data: { ...manifest.data, ...places } };
  const files = new Map<string, Uint8Array>([['manifest.json', Buffer.from(JSON.stringify(withoutSource(remote)))]]);
  for (const [name, content] of methodsFiles(manifest)) files.set(name, content);
  if (weights !== null) files.set(START_FILE, weights);
  const isCommon = manifest.data.shards !== 'own' && !paths && (data === undefined || resolve(data) === path);
  const fingerprintOf = (each: string) => (onHost(each, copy) === each ? dataFingerprint(each) : null);
  const fingerprints = {
    train: path && isCommon ? (data === undefined ? fingerprintOf(path) : dataFingerprint(path)) : null,
    test: testPath ? fingerprintOf(testPath) : null,
  };
  return {
    name: manifest.name,
    settingsFiles: { 'manifest.json': withoutSource(manifest) },
    target: null,
    program: { kind: 'trainer', murmur: murmur ?? null, data: data ?? null, metric: manifest.target.metric },
    sources: {},
    files,
    inputsOf: (shards) => {
      const input = (field: string, each: string, fingerprint: DataFingerprint | null) => ({
        field,
        fingerprint,
        path: onHost(each, copy),
        hint: hintForMissing(each, copy),
      });
      const own = paths ? shards.flatMap((shard) => pathsOfShard(paths, manifest.peers, shard)) : path ? [path] : [];
      return [
        ...(data === undefined
          ? own.map((each) => input('data.path', each, fingerprints.train))
          : [
              {
                field: '--data',
                path: data,
                hint: 'a relative path starts at the home folder',
                fingerprint: fingerprints.train,
              },
            ]),
        ...(testPath ? [input('data.testPath', testPath, fingerprints.test)] : []),
      ];
    },
    invocationOf: ({ shard, state }) => ({
      command: [
        ...['peer', '--json', '--run', 'manifest.json', '--models', FILES.models],
        ...['--shard', `${shard}`, '--state', state],
        ...(backend === undefined ? [] : ['--backend', backend]),
      ],
      variables: { RANK: `${shard}`, WORLD_SIZE: `${manifest.peers}` },
    }),
  };
}

function onHost(path: string, copy: WorkingCopy | null): string {
  const inside = relative(process.cwd(), path);
  // These files only keep an ignored folder in git.
  const isData = (name: string) => !/^(\.|readme)/i.test(basename(name));
  const isCopied = [...(copy?.files.keys() ?? [])].some(
    (name) => name === inside || (contains(inside, name) && isData(name)),
  );
  return isCopied ? posix.join(FILES.work, inside) : path;
}

function hintForMissing(path: string, copy: WorkingCopy | null): string {
  const inside = relative(process.cwd(), path);
  const elsewhere = 'put it on the hosts and pass its path there as --data';
  if (inside.startsWith('..')) return elsewhere;
  if (copy === null) return `add --copy to send it, or ${elsewhere}`;
  const [, pattern] = [...copy.ignored].find(([name]) => contains(name, inside) || contains(inside, name)) ?? [];
  return pattern === undefined
    ? elsewhere
    : `--copy omits it because .gitignore lists ${pattern}; remove that rule, or ${elsewhere}`;
}

function contains(folder: string, path: string): boolean {
  return folder === '' || path === folder || path.startsWith(folder + sep);
}
