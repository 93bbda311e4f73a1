import { randomBytes } from 'node:crypto';
import { dirname, join } from 'node:path';
import { Command } from 'commander';
import { formatSharedKey, KEY_BYTES } from '../protocols/transports/libp2p/shared-key.ts';
import { FIRST_PORT } from '../runner/launcher-environment.ts';
import { readRunKey } from '../runner/run-key.ts';
import { hostsOfPeers } from '../runner/ssh/hosts-file.ts';
import { DEFAULT_TIMEOUT_SECONDS } from '../runner/ssh/remote-host.ts';
import { readManifest } from '../runner/trainer/manifest-file.ts';
import { START_FILE } from '../scenarios/manifest.ts';
import { decodeText } from '../src/support/decode-text.ts';
import { nodeDisk } from '../src/support/disk.ts';
import { MurmurError } from '../src/support/errors.ts';
import { printable } from '../src/support/printable.ts';
import { systemClock } from '../src/support/system-clock.ts';
import type { BackendName } from '../trainer/compute/compute.ts';
import { exitStatus, printSummary } from './exit-status.ts';
import { backendHelp, parseBackend, parsePort } from './flags.ts';
import { stopOnSignalsOrParentExit } from './stop-on-signals.ts';

interface LaunchFlags {
  hosts: string;
  key?: string;
  port: number;
  data?: string;
  backend?: BackendName;
  state?: string;
  ssh: string;
  murmur: string;
  timeout: number;
  out: string;
  json?: boolean;
}

/** The largest model takes 1.5 GiB. */
const MAX_START_BYTES = 2 ** 31 - 1;
const MAX_HOSTS_BYTES = 2 ** 20;
/** Hosts send a heartbeat every second. */
const MIN_TIMEOUT_SECONDS = 3;

export const launchCommand = new Command('launch')
  .description('start peers on other machines over ssh and collect their results')
  .argument('<manifest.json>', 'manifest written by murmur plan')
  .requiredOption(
    '--hosts <file>',
    'one [user@]host per line, with `slots=4` for several peers and `port=2222` for ssh',
  )
  .option('--key <file>', 'key file of the run (default: a new key)')
  .option('--port <n>', 'first port on each host', parsePort, FIRST_PORT)
  .option('--data <folder>', 'path of the data set on every host, relative to the home folder')
  .option('--backend <name>', backendHelp, parseBackend)
  .option('--state <folder>', 'checkpoint folder on each host; launch again with the same folder to resume')
  .option('--ssh <command>', 'command used to connect to a host', 'ssh')
  .option('--murmur <command>', 'command that runs murmur on the hosts', 'murmur')
  .option(
    '--timeout <seconds>',
    'seconds without a heartbeat after which a host counts as lost',
    parseTimeout,
    DEFAULT_TIMEOUT_SECONDS,
  )
  .option('--out <folder>', "parent folder for the run's results", 'runs')
  .option('--json', 'print the summary as JSON on standard output, and progress on standard error')
  .action(async (file: string, flags: LaunchFlags) => {
    process.exitCode = await launchPeers(file, flags);
  });

async function launchPeers(file: string, flags: LaunchFlags): Promise<number> {
  const manifest = await readManifest(file);
  const hosts = hostsOfPeers(await textOf(flags.hosts), flags.hosts, manifest.peers);
  const { data, backend, state, ssh, murmur, port, out, json = false } = flags;
  for (const [field, value] of Object.entries({ '--data': data, '--state': state, '--murmur': murmur })) {
    if (!value?.includes('\n')) continue;
    throw new MurmurError({
      code: 'CONFIG_INVALID',
      field,
      problem: 'contains a line break',
      hint: 'write it on one line',
    });
  }
  const key = (await readRunKey(flags.key)) ?? randomBytes(KEY_BYTES);
  const signals = stopOnSignalsOrParentExit();
  // Imported lazily, because the charting library is slow to load.
  const { KEY_FILE, launch } = await import('../runner/trainer/launch/launch.ts');
  const start = manifest.start && (await readWhole(manifest.start.path, MAX_START_BYTES, 'start'));
  const files = new Map<string, Uint8Array>([[KEY_FILE, Buffer.from(formatSharedKey(key))]]);
  if (start !== null) files.set(START_FILE, start);
  const args = backend === undefined ? [] : ['--backend', backend];
  const warn = (message: string) => void process.stderr.write(`murmur: ${printable(message)}\n`);
  try {
    const progress = json ? process.stderr : process.stdout;
    const { remarks, hasFailed, ...measured } = await launch(
      { clock: systemClock, progress, interrupt: signals.signal, warn },
      {
        manifest: { ...manifest, start: manifest.start && { ...manifest.start, path: START_FILE } },
        files,
        hosts,
        ssh,
        murmur,
        args,
        data: data ?? null,
        state: state ?? null,
        timeoutSeconds: flags.timeout,
        port,
        out,
      },
    );
    for (const remark of remarks) warn(remark);
    const status = printSummary(
      { ...measured, control: null, replicas: join(dirname(measured.reportFile), 'replicas') },
      json,
    );
    return signals.signal.aborted || hasFailed ? exitStatus.failed : status;
  } finally {
    signals.release();
  }
}

function parseTimeout(text: string): number {
  if (/^\d{1,6}$/.test(text) && Number(text) >= MIN_TIMEOUT_SECONDS) return Number(text);
  const problem = `expected an integer of at least ${MIN_TIMEOUT_SECONDS}, got ${JSON.stringify(text)}`;
  throw new MurmurError({ code: 'CONFIG_INVALID', field: '--timeout', problem, hint: 'for example, use --timeout 60' });
}

async function textOf(file: string): Promise<string> {
  const text = decodeText(await readWhole(file, MAX_HOSTS_BYTES, '--hosts'));
  if (text !== null) return text;
  const problem = `${file} is not UTF-8 or UTF-16 text`;
  throw new MurmurError({ code: 'CONFIG_INVALID', field: '--hosts', problem, hint: 'list one host per line' });
}

async function readWhole(file: string, maxBytes: number, field: string): Promise<Uint8Array> {
  const content = await nodeDisk.read(file, maxBytes);
  if (content !== null) return content;
  throw new MurmurError({
    code: 'CONFIG_INVALID',
    field,
    problem: `${file} does not exist`,
    hint: 'check the path',
  });
}
