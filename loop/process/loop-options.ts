import * as z from 'zod';
import { type Criterion, MAX_SCORE_NAME_LENGTH } from '../../protocols/evaluation/messages.ts';
import { MAX_RUN_NAME_LENGTH } from '../../protocols/tensors/messages.ts';
import { LAN, toJoinAddress, toMultiaddr } from '../../protocols/transports/libp2p/host-port.ts';
import { parseSharedKey } from '../../protocols/transports/libp2p/shared-key.ts';
import { MAX_COUNT } from '../../protocols/tuples.ts';
import { type Invitation, redactInvitations } from '../../runner/keys/invitation.ts';
import { onAllInterfaces } from '../../runner/local/interfaces.ts';
import type { JobAddresses } from '../../runner/local/job-placement.ts';
import { jobAddresses, stateOfRank } from '../../runner/local/job-placement.ts';
import { FIRST_PORT, launchedRanks } from '../../runner/local/launcher-environment.ts';
import { type CompressionPlan, compressionOptionsSchema, planCompression } from '../../src/compression/named/plan.ts';
import { MAX_PEERS, MIN_BUDGET_BYTES_PER_SECOND } from '../../src/config/swarm-config.ts';
import { configError } from '../../src/support/errors.ts';
import { knownGreaterIsBetter } from '../../src/support/score-names.ts';
import type { ModelLayout } from '../sidecar/model-layout.ts';
import { type Environment, expandHome, unknownVariables, variableIn } from './environment.ts';

const addresses = z.array(z.string().max(256)).max(64);
const path = z.string().min(1);

/** The options of `murmuration.join` and `joinSwarm`. `JoinOptions` in loop/client/join-swarm.ts documents them. */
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
    keepBest: z.string().min(1).max(MAX_SCORE_NAME_LENGTH),
    greaterIsBetter: z.boolean(),
    untrusted: z.boolean(),
    metrics: z.union([z.int(), z.string().max(256)]),
    ...compressionOptionsSchema.shape,
  })
  .partial();
export type LoopOptions = z.infer<typeof loopOptionsSchema>;

/** The options with their defaults. `peers` is undefined if it has to be learned from the swarm. */
export interface ResolvedOptions extends LoopOptions, Pick<JobAddresses, 'job' | 'jobPorts'> {
  readonly listen: string[];
  readonly announce: string[];
  readonly join: string[];
  readonly relay: string[];
  /** Whether the peer trains by itself and has asked for no address, so that nobody is meant to join it. */
  readonly isAlone: boolean;
}

/** In `state`, this stands for the number of the run, so that a script that trains twice has two folders. */
export const RUN_PLACEHOLDER = '{run}';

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
  metrics: String,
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
  for (const [option, value] of Object.entries(given)) refuseSecret(option, option, String(value));
  const explicit = withInvitation({ ...optionsIn(env), ...given }, invitation);
  for (const option of ['key', 'allow', 'state', 'events'] as const) explicit[option] &&= expandHome(explicit[option]);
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
    throw configError('shard', problem, 'choose one in that range');
  }
  const listen = options.listen ?? defaultListen(peers, isFirst);
  return {
    ...options,
    peers,
    isAlone: isFirst && peers === 1 && options.listen === undefined,
    // As in DDP, the peer that the others join has rank 0.
    shard: shard ?? (isFirst ? 0 : undefined),
    listen: listen.map((address) => toMultiaddr(address, 'listen')),
    announce: announce.map((address) => toMultiaddr(address, 'announce')),
    join,
    relay: relay.map((address) => toMultiaddr(address, 'relay')),
  };
}

export function warningsAboutVariables(env: Environment): string[] {
  return unknownVariables(env, Object.keys(variables));
}

/** Other messages quote options. A run or its folder may be named after a hash, which looks like a key. */
function refuseSecret(option: string, field: string, text: string): void {
  const isKey = !['name', 'key', 'state'].includes(option) && parseSharedKey(text) !== null;
  if (option === 'invite' || (!isKey && redactInvitations(text) === text)) return;
  const hint = 'pass an invitation as invite, and a key in MURMUR_KEY or in a file';
  throw configError(field, 'contains a key or an invitation', hint);
}

/** Returns null if the loop does not compress its replica. Throws CONFIG_INVALID. */
export function compressionOf({ trainable }: ModelLayout, options: LoopOptions): CompressionPlan | null {
  const plan = planCompression(trainable, options);
  if (plan === null || options.maxSteps !== undefined) return plan;
  const problem = 'is needed, because the replica is pruned and quantized gradually over the run';
  throw configError('maxSteps', problem, 'pass it on all peers');
}

/** Throws CONFIG_INVALID. */
export function criterionOf({ keepBest: name, greaterIsBetter, sparsity, bits }: LoopOptions): Criterion | null {
  if (name === undefined) return null;
  if (sparsity !== undefined || bits !== undefined) {
    const problem = 'an earlier dense model cannot replace a compressed replica';
    throw configError('keepBest', problem, 'omit it on this peer');
  }
  const isGreaterBetter = greaterIsBetter ?? knownGreaterIsBetter(name);
  if (isGreaterBetter !== null) return { name, isGreaterBetter };
  const problem = `is needed, because ${JSON.stringify(name)} is not the name of a standard metric`;
  const hint = 'say whether a higher score is better';
  throw configError('greaterIsBetter', problem, hint);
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

function defaultListen(peers: number | undefined, isFirst: boolean): string[] {
  if (!isFirst) return onAllInterfaces(0);
  return peers === 1 ? ['127.0.0.1:0'] : onAllInterfaces(FIRST_PORT);
}

/** Throws CONFIG_INVALID. */
export function optionsIn(env: Environment): LoopOptions {
  const options: Record<string, unknown> = {};
  for (const [option, parse] of Object.entries(variables)) {
    const field = `MURMUR_${option.toUpperCase()}`;
    const text = variableIn(env, field);
    if (text === undefined) continue;
    refuseSecret(option, field, text);
    const { error } = loopOptionsSchema.safeParse({ [option]: parse(text) });
    if (error !== undefined) {
      const problem = `${text} is not a valid value (${error.issues[0]!.message})`;
      throw configError(field, problem, 'correct or unset the variable');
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
  if (peers === null && env['MASTER_ADDR'] && env['JOB_COMPLETION_INDEX'] && options.join === undefined) {
    const problem = 'an indexed Job does not report its number of pods, so the first would train alone';
    throw configError(
      'peers',
      problem,
      "set WORLD_SIZE to the Job's completions, or use murmur launch --on kubernetes",
    );
  }
  const isAlone = peers === 1 || (peers === null && rank === 0);
  if (isAlone || (size !== null && size !== peers)) return options;
  return {
    ...(peers !== null && { peers }),
    shard: rank,
    ...options,
    ...(options.join === undefined ? jobAddresses(env) : { listen: onAllInterfaces(FIRST_PORT + localRank) }),
    ...(options.state && { state: stateOfRank(options.state, rank) }),
  };
}
