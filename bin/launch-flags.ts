import { randomBytes } from 'node:crypto';
import type { Command } from 'commander';
import { KEY_BYTES } from '../protocols/transports/libp2p/shared-key.ts';
import { FIRST_PORT } from '../runner/launcher-environment.ts';
import { readRunKey } from '../runner/run-key.ts';
import { hostsOfPeers } from '../runner/ssh/hosts-file.ts';
import { DEFAULT_TIMEOUT_SECONDS } from '../runner/ssh/remote-host.ts';
import type { LoggedTarget } from '../scenarios/script-scenario.ts';
import { decodeText } from '../src/support/decode-text.ts';
import { nodeDisk } from '../src/support/disk.ts';
import { MurmurError } from '../src/support/errors.ts';
import { parsePeers, parsePort, parseRestarts } from './flags.ts';
import { targetOption } from './report.ts';

const MAX_HOSTS_BYTES = 2 ** 20;
/** Hosts send a heartbeat every second. */
const MIN_TIMEOUT_SECONDS = 3;
const DEFAULT_RESTARTS = 3;

export interface HostFlags {
  hosts: string;
  key?: string;
  port: number;
  state?: string;
  ssh: string;
  timeout: number;
  out: string;
  json?: boolean;
  peers?: number;
  target?: LoggedTarget;
  workdir?: string;
  maxRestarts: number;
}

/** Adds the flags of `murmur launch` that both packages have. */
export function takesHosts(command: Command): Command {
  return command
    .requiredOption(
      '--hosts <file>',
      'one [user@]host per line, with `slots=4` for several peers and `port=2222` for ssh',
    )
    .option('--key <file>', 'key file of the run (default: a new key)')
    .option('--port <n>', 'first port on each host', parsePort, FIRST_PORT)
    .option('--state <folder>', 'checkpoint folder on each host; launch again with the same folder to resume')
    .option('--ssh <command>', 'command used to connect to a host', 'ssh')
    .option(
      '--timeout <seconds>',
      'seconds without a heartbeat after which a host counts as lost',
      parseTimeout,
      DEFAULT_TIMEOUT_SECONDS,
    )
    .option('--out <folder>', "parent folder for the run's results", 'runs')
    .option('--json', 'print the summary as JSON on standard output, and progress on standard error')
    .option('--peers <n>', "number of a script's copies (default: its scenario's, or one per slot)", parsePeers)
    .addOption(targetOption())
    .option(
      '--workdir <folder>',
      "a script's folder on the hosts (default: this one if they have it, or else the home folder)",
    )
    .option('--max-restarts <n>', "how often a script's failed copy is started again", parseRestarts, DEFAULT_RESTARTS);
}

/** Returns the host of each peer, and the key of the run. Throws CONFIG_INVALID. */
export async function readHostFlags(flags: HostFlags, peers?: number): Promise<{ hosts: string[]; key: Uint8Array }> {
  const hosts = hostsOfPeers(await textOf(flags.hosts), flags.hosts, peers);
  return { hosts, key: (await readRunKey(flags.key)) ?? randomBytes(KEY_BYTES) };
}

/** Some login shells cannot quote a line break. Throws CONFIG_INVALID. */
export function refuseLineBreaks(values: Readonly<Record<string, string | undefined>>): void {
  const field = Object.keys(values).find((name) => values[name]?.includes('\n'));
  if (field === undefined) return;
  throw new MurmurError({
    code: 'CONFIG_INVALID',
    field,
    problem: 'contains a line break',
    hint: 'write it on one line',
  });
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

export async function readWhole(file: string, maxBytes: number, field: string): Promise<Uint8Array> {
  const content = await nodeDisk.read(file, maxBytes);
  if (content !== null) return content;
  throw new MurmurError({
    code: 'CONFIG_INVALID',
    field,
    problem: `${file} does not exist`,
    hint: 'check the path',
  });
}
