import { multiaddr } from '@multiformats/multiaddr';
import type { Command } from 'commander';
import { LAN, toMultiaddr } from '../protocols/transports/libp2p/host-port.ts';
import { type BackendName, backendNames } from '../src/config/backends.ts';
import { MAX_PEERS } from '../src/config/swarm-config.ts';
import { configError, type MurmurError } from '../src/support/errors.ts';

function wrong(field: string, expected: string, text: string, hint: string): MurmurError {
  const problem = `expected ${expected}, got ${JSON.stringify(text)}`;
  return configError(field, problem, hint);
}

/** Returns a parser for integers from `least` to `most`, inclusive. */
function whole(flag: string, least: number, most: number): (text: string) => number {
  return (text) => {
    const value = /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN;
    if (value >= least && value <= most) return value;
    throw wrong(flag, `an integer from ${least} to ${most}`, text, `for example, use ${flag} ${least}`);
  };
}

export const parseSeed = whole('--seed', 0, 2 ** 32 - 1);
/** More than 1,000 seeds would not usefully narrow a confidence interval. */
export const parseSeeds = whole('--seeds', 1, 1_000);
/** The limit is a week. */
export const parseMinutes = whole('--max-minutes', 1, 10_080);
export const parseTrials = whole('--trials', 1, 1_000);
export const parsePeers = whole('--peers', 1, MAX_PEERS);
export const parseProcesses = whole('--processes', 1, MAX_PEERS);
export const parseJobs = whole('--jobs', 1, 1_024);
export const parsePort = whole('--port', 1, 65_535);
export const parseWatchPort = whole('--port', 0, 65_535);
const parseShard = whole('--shard', 0, MAX_PEERS - 1);
export const parseLocalRank = whole('--local-rank', 0, MAX_PEERS - 1);
export const parseLocalSize = whole('--local-size', 1, MAX_PEERS);
export const parseThreads = whole('--threads', 1, MAX_PEERS);

export const parseCheckpointSeconds = whole('--checkpoint-seconds', 1, 86_400);
/** The limit is the most memory that one process can hold. */
export const parseLogBytes = whole('--log-bytes', 2 ** 10, 2 ** 36);

export const parseBudget = whole('--budget', 1, 10 ** 12);

/** Returns a parser for a number with one of the `units`, which are not case-sensitive. `most` is written the same way. */
function quantity(
  flag: string,
  units: Readonly<Record<string, number>>,
  example: string,
  most: string,
  least = 1,
): (text: string) => number {
  const read = (text: string) => {
    const [, number, unit = ''] = /^(\d+(?:\.\d+)?(?:e\d+)?) ?([a-z]*)$/.exec(text.toLowerCase()) ?? [];
    return Number(number) * (Object.hasOwn(units, unit) ? units[unit]! : Number.NaN);
  };
  return (text) => {
    const value = read(text);
    if (value >= least && value <= read(most)) return value;
    throw wrong(flag, `a value such as ${example}, up to ${most}`, text, `for example, use ${flag} ${example}`);
  };
}

const BIT_RATES = { kbit: 1e3 / 8, mbit: 1e6 / 8, gbit: 1e9 / 8 };
export const parseCores = whole('--cores', 1, 4_096);
export const parseMaxSteps = whole('--max-steps', 1, 10 ** 9);
export const parseSwarmPeers = whole('--peers', 2, MAX_PEERS);
export const parseParameters = quantity('--parameters', { '': 1, k: 1e3, m: 1e6, b: 1e9 }, '124M', '34B');
/** Returns milliseconds. */
export const parseStepTime = quantity('--step', { ms: 1, s: 1000 }, '300ms', '3600s');
/** Returns bytes per second. */
export const parseUplink = quantity('--uplink', BIT_RATES, '20mbit', '1000gbit');

/** Returns milliseconds. */
export const parseLatency = quantity('--latency', { ms: 1, s: 1000 }, '30ms', '60s', 0);
export const parseHangTimeout = whole('--timeout', 1, 86_400);
export const parseRequeues = whole('--max-requeues', 0, 1_000_000);
export const parseCpus = whole('--cpus', 1, 4_096);
export const parseGpus = whole('--gpus', 1, 64);
/** In MiB. As in Slurm, the units are binary. */
export const parseMemory = quantity(
  '--memory',
  { m: 1, mb: 1, mi: 1, mib: 1, g: 1024, gb: 1024, gi: 1024, gib: 1024 },
  '16G',
  '65536G',
);
export const parseRestarts = whole('--max-restarts', 0, 1_000_000);

export function parseLengths(text: string): number[] {
  const lengths = parseList(text).map(Number);
  if (lengths.every((length) => length > 0 && Number.isFinite(length))) return lengths;
  throw configError(
    '--lengths',
    `expected positive numbers, got ${JSON.stringify(text)}`,
    'use a list such as 1,2,4,8',
  );
}

export function parseList(text: string): string[] {
  return text.split(',').map((name) => name.trim());
}

export const parseLength = whole('--length', 1, 1_000_000);

/** Returns seconds. An invitation that should last more than a year needs no expiry. */
export const parseExpiry = quantity('--expires', { s: 1, m: 60, min: 60, h: 3_600, d: 86_400 }, '24h', '365d');

export function parseTemperature(text: string): number {
  const value = /^\d{1,2}(\.\d{1,6})?$/.test(text) ? Number(text) : Number.NaN;
  if (value <= 10) return value;
  throw wrong('--temperature', 'a number from 0 to 10', text, 'for example, use --temperature 0.8');
}

/** Parses `--loss`, in percentage points. */
export function parseLoss(text: string): number {
  const points = /^\d{1,2}(\.\d{1,6})?$/.test(text) ? Number(text) : Number.NaN;
  if (points > 0) return points;
  throw wrong('--loss', 'percentage points above 0 and below 100', text, 'for example, use --loss 0.2');
}

/** The help text of `--backend`, shared by all commands. */
export const backendHelp = `compute backend: ${backendNames.join(', ')} (default: the fastest available; wasm in a simulation)`;

export function parseBackend(text: string): BackendName {
  const name = backendNames.find((each) => each === text);
  if (name === undefined) {
    throw wrong('--backend', `one of ${backendNames.join(', ')}`, text, 'omit the flag to use the fastest backend');
  }
  return name;
}

/** Collects repeated `--shard` flags and rejects duplicates. */
export function collectShards(text: string, before: readonly number[] = []): number[] {
  const shard = parseShard(text);
  if (before.includes(shard)) throw wrong('--shard', 'each shard only once', text, 'remove the duplicate');
  return [...before, shard];
}

/** Collects a repeated flag's addresses, and converts each `host:port` to a multiaddr. */
export function collectAddresses(flag: string): (text: string, before: string[] | undefined) => string[] {
  return (text, before = []) => {
    try {
      const address = toMultiaddr(text, flag);
      multiaddr(address);
      return [...before, address];
    } catch {
      throw wrong(flag, 'host:port, a WebSocket URL or a multiaddr', text, `for example, use ${flag} 127.0.0.1:4001`);
    }
  };
}

/** Like `collectAddresses`, but also accepts `lan`. */
export function collectJoinAddresses(text: string, before: string[] | undefined): string[] {
  return text.toLowerCase() === LAN ? [...(before ?? []), LAN] : collectAddresses('--join')(text, before);
}

export function collect(text: string, before: string[] | undefined): string[] {
  return [...(before ?? []), text];
}

/** The flags that select a test set. */
export interface TestSetFlags {
  data: string;
  seed: number;
}

/** Adds `--data` and `--seed` to a command that evaluates a model. */
export function takesTestSet(command: Command): Command {
  return command
    .requiredOption('--data <folder>', 'folder or file with the test data, or "digits" for the generated data set')
    .option('--seed <n>', 'seed of the run, needed to regenerate the digits data set', parseSeed, 1);
}
