import { multiaddr } from '@multiformats/multiaddr';
import { MOST_TRIALS } from '../runner/compare/exchange-trials.ts';
import { type BackendName, backendNames } from '../src/compute/compute.ts';
import { MurmurError } from '../src/support/errors.ts';
import { MAX_PEERS } from '../src/swarm-config.ts';

function wrong(field: string, expected: string, text: string, hint: string): MurmurError {
  const problem = `expected ${expected}, got ${JSON.stringify(text)}`;
  return new MurmurError({ code: 'CONFIG_INVALID', field, problem, hint });
}

/** A parser of whole numbers from `least` to `most`. */
function whole(flag: string, least: number, most: number): (text: string) => number {
  return (text) => {
    const value = /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN;
    if (value >= least && value <= most) return value;
    throw wrong(flag, `a whole number from ${least} to ${most}`, text, `write for example ${flag} ${least}`);
  };
}

export const parseSeed = whole('--seed', 0, 2 ** 32 - 1);
/** Of a comparison: beyond it an interval is as narrow as anybody needs. */
export const parseSeeds = whole('--seeds', 1, 1_000);
/** Of a search over settings: up to all that there are. */
export const parseTrials = whole('--trials', 1, MOST_TRIALS);
export const parsePeers = whole('--peers', 1, MAX_PEERS);
export const parseProcesses = whole('--processes', 1, MAX_PEERS);
/** Where none is named, the peers of a host have this one and the next. */
export const FIRST_PORT = 4001;
export const parsePort = whole('--port', 1, 65_535);
export const parseMetricsPort = whole('--metrics', 1, 65_535);
export const parseWatchPort = whole('--port', 0, 65_535);
const parseShard = whole('--shard', 0, MAX_PEERS - 1);
export const parseLocalRank = whole('--local-rank', 0, MAX_PEERS - 1);
export const parseThreads = whole('--threads', 1, MAX_PEERS);

export const parseCheckpointSeconds = whole('--checkpoint-seconds', 1, 86_400);
/** Up to what one process can hold. */
export const parseLogBytes = whole('--log-bytes', 2 ** 10, 2 ** 36);

/** Of a text, in tokens. */
export const parseLength = whole('--length', 1, 1_000_000);

export function parseTemperature(text: string): number {
  const value = /^\d{1,2}(\.\d{1,6})?$/.test(text) ? Number(text) : Number.NaN;
  if (value <= 10) return value;
  throw wrong('--temperature', 'a number from 0 to 10', text, 'write for example --temperature 0.8');
}

/** In percentage points. */
export function parseLoss(text: string): number {
  const points = /^\d{1,2}(\.\d{1,6})?$/.test(text) ? Number(text) : Number.NaN;
  if (points > 0) return points;
  throw wrong('--loss', 'percentage points above 0 and below 100', text, 'write for example --loss 0.2');
}

/** Of `--backend`, for every command that has it. */
export const backendHelp = `compute backend: ${backendNames.join(', ')}; the fastest that works here where left out`;

export function parseBackend(text: string): BackendName {
  const name = backendNames.find((each) => each === text);
  if (name === undefined) throw wrong('--backend', `one of ${backendNames.join(', ')}`, text, 'or leave it out');
  return name;
}

/** A shard is trained on by one peer; given again, it is refused. */
export function collectShards(text: string, before: readonly number[] = []): number[] {
  const shard = parseShard(text);
  if (before.includes(shard)) throw wrong('--shard', 'each shard once', text, 'leave the second out');
  return [...before, shard];
}

/** Collects a repeated flag's multiaddresses. */
export function collectAddresses(flag: string): (text: string, before: string[] | undefined) => string[] {
  return (text, before = []) => {
    try {
      multiaddr(text);
    } catch {
      throw wrong(flag, 'a multiaddress', text, `write for example ${flag} /ip4/127.0.0.1/tcp/4000`);
    }
    return [...before, text];
  };
}

export function collect(text: string, before: string[] | undefined): string[] {
  return [...(before ?? []), text];
}
