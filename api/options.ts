import { multiaddr } from '@multiformats/multiaddr';
import * as z from 'zod';
import { LAN, toMultiaddr } from '../protocols/transports/libp2p/host-port.ts';
import { backendNames } from '../src/config/backends.ts';
import { check } from '../src/config/check.ts';
import { MAX_PEERS } from '../src/config/swarm-config.ts';
import { tryOrNull } from '../src/support/try-or-null.ts';

const integer = (min: number, max: number) => z.number().int().min(min).max(max);
const path = z.string().min(1).meta({ description: 'a path' });
const strings = z.array(z.string());
const seed = integer(0, 2 ** 32 - 1);
const backend = z.enum(backendNames);
const callback = z.custom((value) => typeof value === 'function').meta({ description: 'a function' });
const signal = z.instanceof(AbortSignal).meta({ description: 'an AbortSignal' });
const progress = z
  .custom((value) => typeof (value as { write?: unknown } | null)?.write === 'function')
  .meta({ description: 'a writable stream' });
const addresses = z.array(
  z.string().refine(isAddress).meta({ description: 'host:port or a multiaddr, such as 127.0.0.1:4001' }),
);
const scenario = { seed, peers: integer(1, MAX_PEERS), backend, set: strings };

/** The options of each API function. The ranges are those of the corresponding flags. */
const shapes = {
  run: {
    ...scenario,
    mode: z.enum(['real', 'simulated']),
    processes: integer(1, MAX_PEERS),
    out: path,
    onEvent: callback,
    signal,
    progress,
  },
  plan: { ...scenario, out: path, key: path },
  compare: {
    ...scenario,
    peers: z.union([scenario.peers, z.array(scenario.peers).min(1)]),
    jobs: integer(1, 1_024),
    strategies: strings.min(1).meta({ description: 'a non-empty list of strategy names' }),
    seeds: integer(1, 1_000),
    lengths: z.array(z.number().gt(0)),
    maxMinutes: integer(1, 10_080),
    baseline: strings.min(1),
    fresh: z.boolean(),
    links: strings,
    steps: strings,
    mode: z.enum(['simulated', 'real', 'hosts']),
    tune: z.boolean(),
    trials: integer(1, 1_000),
    rivals: z.array(strings.min(1)),
    out: path,
    signal,
    progress,
  },
  startPeer: {
    listen: addresses.min(1),
    port: integer(1, 65_535),
    announce: addresses,
    join: z.array(z.literal(LAN).or(addresses.element).meta({ description: 'host:port, a multiaddr or lan' })),
    relay: addresses,
    key: path,
    allow: path,
    shards: z
      .array(integer(0, MAX_PEERS - 1))
      .refine((shards) => shards.length > 0 && new Set(shards).size === shards.length)
      .meta({ description: 'a non-empty list of distinct shard numbers' }),
    threads: integer(1, MAX_PEERS),
    localRank: integer(0, MAX_PEERS - 1),
    data: path,
    scenario: path,
    backend,
    state: path,
    checkpointSeconds: integer(1, 86_400),
    logBytes: integer(2 ** 10, 2 ** 36),
    models: path,
    onEvent: callback,
    signal,
  },
  loadModel: { backend, onWarning: callback },
  generate: { length: integer(1, 1_000_000), seed, temperature: z.number().min(0).max(10), onText: callback, signal },
  evaluate: { seed },
};

/** Throws CONFIG_INVALID if an option of an API function is unknown or out of range. */
export function checkOptions(name: keyof typeof shapes, options: unknown): void {
  check(z.strictObject(shapes[name]).partial(), options, {
    name: `the options of ${name}()`,
    hint: () => `correct the call to ${name}()`,
  });
}

/** Throws CONFIG_INVALID if an argument is not a string. */
export function checkString(name: string, value: unknown, hint: string): void {
  check(z.string(), value, { name, hint: () => hint });
}

function isAddress(text: string): boolean {
  return tryOrNull(() => multiaddr(toMultiaddr(text, 'address'))) !== null;
}
