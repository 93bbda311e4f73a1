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
import type { ReplicaHost, ReplicaInfo } from './replica/hosts/replica-host.ts';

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
  /** Called once the peer's shard is known. */
  readonly onSettled: (shard: number) => void;
  /** Changes the peer's state and announces it to the swarm. */
  readonly enter: (state: PeerState) => void;
  /** Applies the received updates. */
  readonly absorb: () => Promise<void>;
  readonly signal: AbortSignal;
}

/**
 * Prepares a peer for its first round. Loads the replica while joining the swarm, waits for the planned peers, and
 * catches up with them. Throws JOIN_FAILED, MANIFEST_MISMATCH, STATE_UNUSABLE, or any error from `ReplicaHost.start`.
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
  reporter.emit({ type: 'ready', shard: shard.number, parameters, backend, shardSamples, testSamples });
  const ready = (isCaughtUp: boolean) => {
    if (isCaughtUp) catchUp?.onFeedsCaughtUp();
    enter('ready');
  };
  if (!(await bootstrap.waitForPeers(ready))) {
    const count = `only ${members.contributing()} of ${config.peers} planned peers joined`;
    reporter.warn('PEERS_MISSING', `${count}; starting without shard ${bootstrap.missingShards().join(', ')}`);
  }
  if (!((await catchUp?.reachSwarm(absorb, signal)) ?? true)) {
    reporter.warn('TOO_FAR_BEHIND', 'timed out while catching up with the other peers; starting to train anyway');
  }
  reporter.emit({ type: 'started', members: members.contributing() });
  enter('training');
}

async function startReplica(
  { checkpoints, exchange, conflicts, reporter }: StartupComponents,
  { shard, onSettled }: StartupInit,
): Promise<ReplicaInfo> {
  onSettled(shard.number);
  // Without a checkpoint the version vector is empty, so the feeds can open before the data has loaded.
  const { isRestoring } = checkpoints;
  if (!isRestoring) exchange.open([]);
  const info = await checkpoints.startReplica();
  if (isRestoring) exchange.open(info.vector);
  exchange.begin();
  conflicts.dataDigest = info.dataDigest;
  for (const { code, message } of info.warnings ?? []) reporter.warn(code, message);
  return info;
}
