import type { Command } from 'commander';
import { drawSharedKey } from '../../protocols/transports/libp2p/shared-key.ts';
import { readGivenKey, readRunKey } from '../../runner/keys/run-key.ts';
import { DEFAULT_TIMEOUT_SECONDS } from '../../runner/launch/shell.ts';
import { MAX_COPY_BYTES } from '../../runner/launch/uploads.ts';
import { FIRST_PORT } from '../../runner/local/launcher-environment.ts';
import { hostsOfPeers } from '../../runner/ssh/hosts-file.ts';
import type { LoggedTarget } from '../../src/config/metrics.ts';
import { decodeText } from '../../src/support/decode-text.ts';
import { configError, isFailure } from '../../src/support/errors.ts';
import { formatBytes } from '../../src/support/format.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { collectAddresses, parsePeers, parsePort, parseRestarts } from '../flags.ts';
import { targetOption } from '../report.ts';
import { type SchedulerFlags, takesSchedulerFlags } from './scheduler-flags.ts';

const MAX_HOSTS_BYTES = 2 ** 20;
/** Hosts send a heartbeat every second. */
const MIN_TIMEOUT_SECONDS = 3;
const DEFAULT_RESTARTS = 3;

export interface ConnectionFlags {
  hosts?: string;
  ssh: string;
  timeout: number;
}

/** The flags of `murmur launch` that both packages have. */
export interface LaunchFlags extends ConnectionFlags, SchedulerFlags {
  key?: string;
  relay?: string[];
  port?: number;
  detach?: boolean;
  resume?: string;
  copy?: boolean;
  env?: string[];
  allowDifferentCode?: boolean;
  state?: string;
  out: string;
  json?: boolean;
  peers?: number;
  target?: LoggedTarget;
  workdir?: string;
  maxRestarts: number;
}

export function takesConnections(command: Command): Command {
  return command
    .option('--hosts <file>', 'one [user@]host per line, with `slots=4` for several peers and `port=2222` for ssh')
    .option('--ssh <command>', 'command used to connect to a host', 'ssh')
    .option(
      '--timeout <seconds>',
      'seconds without a heartbeat after which a host counts as lost',
      parseTimeout,
      DEFAULT_TIMEOUT_SECONDS,
    );
}

/** Adds the flags of `murmur launch` that both packages have. */
export function takesLaunchFlags(command: Command): Command {
  return takesSchedulerFlags(takesConnections(command))
    .option('--key <file>', 'key file of the run (default: a new key, or your user key with --relay)')
    .option(
      '--relay <host:port>',
      'address of a relay with the same --key, for hosts that cannot reach each other (repeatable)',
      collectAddresses('--relay'),
    )
    .option('--port <n>', `first port on each host (default: the first free one from ${FIRST_PORT})`, parsePort)
    .option('--detach', "return once training has begun, or the job has been submitted, and print the run's folder")
    .option(
      '--resume <run>',
      'continue this earlier launch from its checkpoints, also on other hosts; while it runs over ssh, replace its lost hosts',
    )
    .option(
      '--copy',
      `run in a copy of this folder, without what .gitignore lists (at most ${formatBytes(MAX_COPY_BYTES)}); a scheduler always runs a script in one`,
    )
    .option(
      '--env <name[=value]>',
      'set a variable for the peers; without a value, pass on its value here (repeatable)',
      collectVariable,
    )
    .option('--allow-different-code', "start even if the hosts' scripts differ")
    .option('--state <folder>', 'checkpoint folder on each host; launch again with the same folder to resume')
    .option('--out <folder>', "parent folder for the run's results", 'runs')
    .option('--json', 'print the summary as JSON on standard output, and progress on standard error')
    .option('--peers <n>', "number of peers (default: the scenario's, or over ssh one per slot)", parsePeers)
    .addOption(targetOption())
    .option(
      '--workdir <folder>',
      "a script's folder on the hosts (default: this one if they have it, or else the home folder)",
    )
    .option('--max-restarts <n>', 'how often a failed peer is started again', parseRestarts, DEFAULT_RESTARTS);
}

/** Returns the key of the run. Throws CONFIG_INVALID. */
export async function readLaunchKey({ key, relay }: LaunchFlags): Promise<Uint8Array> {
  // A relay is already running, so it cannot have a new key.
  return (relay === undefined ? await readGivenKey(key) : await readRunKey(key)) ?? drawSharedKey();
}

/** Returns the host of each peer. Throws CONFIG_INVALID. */
export async function readHosts({ hosts }: ConnectionFlags, peers?: number): Promise<string[]> {
  if (hosts === undefined) throw configError('--hosts', 'is missing', 'name a file with one host per line');
  return hostsOfPeers(await textOf(hosts), hosts, peers);
}

function collectVariable(text: string, before: readonly string[] = []): string[] {
  // This replaces the arguments in the process list.
  if (text.includes('=')) process.title = 'murmur launch';
  return [...before, text];
}

/** Returns the variables of `--env`. Throws CONFIG_INVALID, which never quotes a value. */
export function variablesOf(texts: readonly string[]): Record<string, string> {
  const entries = texts.map((text) => {
    const [, name = '', value = process.env[name]] = /^([A-Za-z_]\w*)(?:=(.*))?$/s.exec(text) ?? [];
    if (name === '')
      throw configError('--env', 'expected NAME or NAME=VALUE', 'use letters, digits and underscores in a name');
    if (value === undefined) throw configError('--env', `${name} is not set here`, `export it, or write ${name}=VALUE`);
    return [name, value];
  });
  return Object.fromEntries(entries);
}

/** Returns a launch's arguments without `--resume` and `--dry-run`, and without the values of `--env`. */
export function repeatableArguments(args: readonly string[]): string[] {
  const end = args.includes('--') ? args.indexOf('--') : args.length;
  const words = args.slice(0, end).flatMap((word) => /^(--env|--resume)=(.*)$/s.exec(word)?.slice(1) ?? word);
  const kept = words.flatMap((word, index) => {
    if (word === '--resume' || word === '--dry-run' || words[index - 1] === '--resume') return [];
    return words[index - 1] === '--env' ? word.split('=')[0]! : word;
  });
  return [...kept, ...args.slice(end)];
}

/** Some login shells cannot quote a line break. Throws CONFIG_INVALID. */
export function refuseLineBreaks(values: Readonly<Record<string, string | undefined>>): void {
  const field = Object.keys(values).find((name) => values[name]?.includes('\n'));
  if (field === undefined) return;
  throw configError(field, 'contains a line break', 'write it on one line');
}

function parseTimeout(text: string): number {
  if (/^\d{1,6}$/.test(text) && Number(text) >= MIN_TIMEOUT_SECONDS) return Number(text);
  const problem = `expected an integer of at least ${MIN_TIMEOUT_SECONDS}, got ${JSON.stringify(text)}`;
  throw configError('--timeout', problem, 'for example, use --timeout 60');
}

async function textOf(file: string): Promise<string> {
  const hint = 'list one host per line';
  const text = decodeText(await readWhole(file, MAX_HOSTS_BYTES, '--hosts', `${hint}, and only the hosts of this run`));
  if (text !== null) return text;
  throw configError('--hosts', `${file} is not UTF-8 or UTF-16 text`, hint);
}

/** Reads the file that a field names. Throws CONFIG_INVALID, with `sizeHint` if the file is too large. */
export async function readWhole(file: string, maxBytes: number, field: string, sizeHint: string): Promise<Uint8Array> {
  const content = await nodeDisk.read(file, maxBytes).catch((error: unknown) => {
    if (!isFailure(error)) throw error;
    const { failure } = error;
    if (failure.code === 'DATA_MISSING') throw configError(field, `${file} ${failure.problem}`, failure.hint);
    throw failure.code === 'DATA_CORRUPT' ? configError(field, `${file} ${failure.problem}`, sizeHint) : error;
  });
  if (content !== null) return content;
  throw configError(field, `${file} does not exist`, 'check the path');
}
