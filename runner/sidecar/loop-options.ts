import * as z from 'zod';
import type { ModelLayout } from '../../peer/sidecar/model-layout.ts';
import { MAX_RUN_NAME_LENGTH } from '../../protocols/tensors/messages.ts';
import { hostAddress, LAN, toJoinAddress, toMultiaddr } from '../../protocols/transports/libp2p/host-port.ts';
import { MAX_COUNT } from '../../protocols/tuples.ts';
import { type CompressionPlan, compressionOptionsSchema, planCompression } from '../../src/compression/named/plan.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { MAX_PEERS, MIN_BUDGET_BYTES_PER_SECOND } from '../../src/swarm-config.ts';
import type { Invitation } from '../invitation/invitation.ts';
import { FIRST_PORT, launchedPlace, launchedRanks } from '../launcher-environment.ts';

type Environment = Readonly<Record<string, string | undefined>>;

const addresses = z.array(z.string().max(256)).max(64);
const path = z.string().min(1);

/** The options of `murmuration.join` and `joinSwarm`. `JoinOptions` in api/swarm/join-swarm.ts documents them. */
export const loopOptionsSchema = z
  .strictObject({
    name: z.string().min(1).max(MAX_RUN_NAME_LENGTH),
    peers: z.int().min(1).max(MAX_PEERS),
    shard: z.int().min(0),
    step: z.int().min(0).max(MAX_COUNT),
    maxSteps: z.int().min(1).max(MAX_COUNT),
    batchSize: z.int().min(1).max(MAX_COUNT),
    listen: addresses,
    announce: addresses,
    join: addresses,
    relay: addresses,
    invite: z.string().min(1),
    key: path,
    allow: path,
    state: path,
    budget: z.number().min(MIN_BUDGET_BYTES_PER_SECOND),
    events: path,
    untrusted: z.boolean(),
    metrics: z.int().min(0).max(65_535),
    ...compressionOptionsSchema.shape,
  })
  .partial();
export type LoopOptions = z.infer<typeof loopOptionsSchema>;

/** The options with their defaults. `peers` is undefined if it has to be learned from the swarm. */
export interface ResolvedOptions extends LoopOptions {
  readonly listen: string[];
  readonly announce: string[];
  readonly join: string[];
  readonly relay: string[];
}

const asList = (text: string) => text.split(',').map((each) => each.trim());
/** Each of these options can also be set by the variable `MURMUR_<OPTION>`. `MURMUR_KEY` holds the key itself. */
const variables = {
  name: String,
  peers: Number,
  shard: Number,
  listen: asList,
  announce: asList,
  join: asList,
  relay: asList,
  allow: String,
  state: String,
  budget: Number,
  events: String,
  metrics: Number,
};

/**
 * Fills in the options that the loop did not pass: first from the `MURMUR_*` variables, and then from the launcher.
 * Throws CONFIG_INVALID.
 *
 * @param inGroup Whether the launcher's ranks belong to a process group inside this peer.
 */
export function resolveLoopOptions(
  given: LoopOptions,
  env: Environment,
  inGroup: boolean,
  invitation: Invitation | null = null,
): ResolvedOptions {
  const explicit = withInvitation({ ...optionsIn(env), ...given }, invitation);
  // Peers that meet at a relay or by invitation were not started by one launcher, even if this one runs inside a job.
  const options = inGroup || explicit.relay !== undefined ? explicit : withLauncherDefaults(explicit, env);
  const { relay = [], announce = [], shard } = options;
  // A swarm of one has nobody to find.
  const join = (options.join ?? [])
    .map((address) => toJoinAddress(address, 'join'))
    .filter((address) => address !== LAN || options.peers !== 1);
  const isFirst = join.length + relay.length === 0;
  const peers = options.peers ?? (isFirst ? 1 : undefined);
  if (peers !== undefined && shard !== undefined && shard >= peers) {
    const problem = `the run has shards 0 to ${peers - 1}, got ${shard}`;
    throw new MurmurError({ code: 'CONFIG_INVALID', field: 'shard', problem, hint: 'choose one in that range' });
  }
  const listen = options.listen ?? [defaultListen(peers, isFirst)];
  return {
    ...options,
    peers,
    // As in DDP, the peer that the others join has rank 0.
    shard: shard ?? (isFirst ? 0 : undefined),
    listen: listen.map((address) => toMultiaddr(address, 'listen')),
    announce: announce.map((address) => toMultiaddr(address, 'announce')),
    join,
    relay: relay.map((address) => toMultiaddr(address, 'relay')),
  };
}

/** Returns null if the loop does not compress its replica. Throws CONFIG_INVALID. */
export function compressionOf({ trainable }: ModelLayout, options: LoopOptions): CompressionPlan | null {
  const plan = planCompression(trainable, options);
  if (plan === null || options.maxSteps !== undefined) return plan;
  const problem = 'is needed, because the replica is pruned and quantized gradually over the run';
  throw new MurmurError({ code: 'CONFIG_INVALID', field: 'maxSteps', problem, hint: 'pass it on all peers' });
}

function withInvitation(options: LoopOptions, invitation: Invitation | null): LoopOptions {
  if (invitation === null) return options;
  const { peers, join, relays } = invitation;
  return {
    ...(peers !== null && { peers }),
    ...options,
    join: [...join, ...(options.join ?? [])],
    relay: [...relays, ...(options.relay ?? [])],
  };
}

function defaultListen(peers: number | undefined, isFirst: boolean): string {
  if (!isFirst) return '0.0.0.0:0';
  return peers === 1 ? '127.0.0.1:0' : `0.0.0.0:${FIRST_PORT}`;
}

function optionsIn(env: Environment): LoopOptions {
  const options: Record<string, unknown> = {};
  for (const [option, parse] of Object.entries(variables)) {
    const field = `MURMUR_${option.toUpperCase()}`;
    const text = env[field]?.trim();
    if (!text) continue;
    const { error } = loopOptionsSchema.safeParse({ [option]: parse(text) });
    if (error !== undefined) {
      const problem = `${text} is not a valid value (${error.issues[0]!.message})`;
      throw new MurmurError({ code: 'CONFIG_INVALID', field, problem, hint: 'correct or unset the variable' });
    }
    options[option] = parse(text);
  }
  return options;
}

/** A launcher that started a single process, such as a Slurm batch script, does not place it in a larger swarm. */
function withLauncherDefaults(options: LoopOptions, env: Environment): LoopOptions {
  const ranks = launchedRanks(env);
  if (ranks === null || options.listen !== undefined) return options;
  const { rank, size, localRank } = ranks;
  const peers = options.peers ?? size;
  const isAlone = peers === 1 || (peers === null && rank === 0);
  if (isAlone || (size !== null && size !== peers)) return options;
  return {
    ...(peers !== null && { peers }),
    shard: rank,
    listen: [`0.0.0.0:${FIRST_PORT + localRank}`],
    join: options.join ?? [hostAddress(launchedPlace(env).firstHost, FIRST_PORT)],
    ...options,
  };
}
