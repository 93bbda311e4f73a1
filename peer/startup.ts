import type { Network } from '../protocols/network.ts';
import type { PeerState } from '../protocols/status/messages.ts';
import type { Clock } from '../src/support/clock.ts';
import type { SwarmConfig } from '../src/swarm-config.ts';
import { isGossip } from '../src/swarm-config.ts';
import type { Checkpointer } from './checkpoint/checkpointer.ts';
import type { EventReporter } from './events/event-reporter.ts';
import type { Exchange } from './exchange/exchange.ts';
import { Bootstrap } from './membership/bootstrap.ts';
import type { Connector } from './membership/connector.ts';
import type { Members } from './membership/members.ts';
import type { PeerConflicts } from './membership/peer-conflicts.ts';
import { agreeOnShard, type OwnShard } from './membership/shard-assignment.ts';
import type { ReplicaHost, ReplicaInfo } from './replica/replica-host.ts';

export interface StartupComponents {
  readonly network: Network;
  readonly clock: Clock;
  readonly members: Members;
  readonly connector: Connector;
  readonly exchange: Exchange;
  readonly checkpoints: Checkpointer;
  readonly replica: ReplicaHost;
  readonly conflicts: PeerConflicts;
  readonly reporter: EventReporter;
}

export interface StartupInit {
  readonly config: SwarmConfig;
  readonly join: readonly string[];
  readonly shard: OwnShard;
  /** The shard is settled. */
  readonly onSettled: (shard: number) => void;
  /** The peer goes from one state to the next, and tells everyone. */
  readonly enter: (state: PeerState) => void;
  /** Applies what has arrived. */
  readonly absorb: () => Promise<void>;
  readonly signal: AbortSignal;
}

/**
 * Leads a peer to its first round: loads the replica while joining the others, waits until all are there, and until it is where
 * they are. Throws JOIN_FAILED, MANIFEST_MISMATCH, STATE_UNUSABLE, and what `ReplicaHost.start` throws.
 */
export async function startUp(components: StartupComponents, init: StartupInit): Promise<void> {
  const { network, members, exchange, reporter, checkpoints, replica } = components;
  const { config, shard, signal, enter, absorb } = init;
  const { feeds, catchUp } = exchange;
  const bootstrap = new Bootstrap(
    { ...components, feeds },
    { planned: config.peers, shard: () => shard.known, byGossip: isGossip(config), signal },
  );
  await checkpoints.load();
  const joined = bootstrap.join(init.join);
  if (shard.known === null) {
    const agreed = joined.then(() => agreeOnShard(components, { self: network.self, planned: config.peers, signal }));
    [shard.known] = await Promise.all([agreed, replica.prepare()]);
  }
  const [{ backend, shardSamples, testSamples }] = await Promise.all([startReplica(components, init), joined]);
  const parameters = config.totalParameters;
  reporter.say({ type: 'ready', shard: shard.number, parameters, backend, shardSamples, testSamples });
  const ready = (level: boolean) => {
    if (level) catchUp?.levelled();
    enter('ready');
  };
  if (!(await bootstrap.meetAll(ready))) {
    const came = `${members.contributing()} of ${config.peers} planned peers came`;
    reporter.warn('PEERS_MISSING', `${came}, none with shard ${bootstrap.missingShards().join(', ')}: going on`);
  }
  if (!((await catchUp?.reachSwarm(absorb, signal)) ?? true)) {
    reporter.warn('TOO_FAR_BEHIND', 'has not all that the others have: going on');
  }
  reporter.say({ type: 'started', members: members.contributing() });
  enter('training');
}

async function startReplica(
  { checkpoints, exchange, conflicts, reporter }: StartupComponents,
  { shard, onSettled }: StartupInit,
): Promise<ReplicaInfo> {
  onSettled(shard.number);
  // What begins with nothing need not wait for its data to ask the others for theirs.
  const { isRestoring } = checkpoints;
  if (!isRestoring) exchange.open([]);
  const info = await checkpoints.startReplica();
  if (isRestoring) exchange.open(info.vector);
  exchange.begin();
  conflicts.dataDigest = info.dataDigest;
  for (const { code, message } of info.warnings ?? []) reporter.warn(code, message);
  return info;
}
