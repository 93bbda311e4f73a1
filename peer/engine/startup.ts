import { isGossip, MAX_DIRECT_PEERS, type SwarmConfig } from '../../src/config/swarm-config.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { AccumulatorHost, AccumulatorInfo } from '../accumulator/accumulator-host.ts';
import { awaitLostSwarm } from '../catch-up/lost-swarm.ts';
import { Bootstrap } from '../membership/bootstrap.ts';
import { agreeOnShard, type OwnShard } from '../membership/shard-assignment.ts';
import type { Checkpointer } from './checkpointer.ts';
import type { SwarmNode } from './swarm-node.ts';

export interface StartupComponents {
  readonly node: SwarmNode;
  readonly clock: Clock;
  readonly checkpoints: Checkpointer;
  readonly accumulator: AccumulatorHost;
  /** See `BootstrapComponents`. */
  readonly arePeersStarting?: (() => boolean) | undefined;
}

/** The points at which a client takes part in the startup. */
export interface StartupHooks {
  /** Whether the client itself checks that no other peer has its shard. */
  readonly checksShard?: boolean;
  /** Called once it is known whether the peer resumes from a checkpoint. */
  readonly onLoaded?: (isRestoring: boolean) => void;
  /** Called once the peer's shard is known. */
  readonly onSettled?: (shard: number) => void;
  /** Called once the accumulator has started. */
  readonly onStarted?: () => void;
  /** Called when the peer announces that it is ready to train. */
  readonly onReady?: () => void;
  /** Called after the wait for the other peers, and before catching up with them. */
  readonly onMet?: () => Promise<void>;
  /** Called last. It may raise the peer's sample count, which the `started` event reports. */
  readonly onTraining?: () => Promise<void>;
}

export interface StartupInit extends StartupHooks {
  readonly config: SwarmConfig;
  readonly join: readonly string[];
  readonly shard: OwnShard;

  /** Whether the peer uses the default exchange. */
  readonly sumsSteps: boolean;
  /** Applies the received updates. */
  readonly absorb: () => Promise<void>;
  readonly signal: AbortSignal;
}

/**
 * Prepares a peer for its first round. Loads the accumulator while joining the swarm, waits for the planned peers, and
 * catches up with them. Throws JOIN_FAILED, MANIFEST_MISMATCH, CONFIG_INVALID, STATE_UNUSABLE, or any error from `AccumulatorHost.start`.
 */
export async function startUp(components: StartupComponents, init: StartupInit): Promise<void> {
  const { node, clock, checkpoints, accumulator, arePeersStarting } = components;
  const { members, connector, exchange, reporter } = node;
  const { network } = node.metrics;
  const { config, shard, signal, absorb } = init;
  const { feeds, catchUp } = exchange;
  const bootstrap = new Bootstrap(
    {
      network,
      clock,
      members,
      connector,
      reporter,
      feeds,
      arePeersStarting,
      mayStart: () => node.conflicts.mayStart(checkpoints.isRestoring || init.checksShard === true),
    },
    { planned: config.peers, shard: () => shard.known, byGossip: isGossip(config), signal },
  );
  await checkpoints.load();
  const { isRestoring } = checkpoints;
  init.onLoaded?.(isRestoring);
  const joined = bootstrap.join(init.join);
  if (shard.known === null) {
    const agreed = joined.then(() =>
      agreeOnShard({ clock, members }, { self: network.self, planned: config.peers, signal }),
    );
    [shard.known] = await Promise.all([agreed, accumulator.prepare?.()]);
  }
  const [{ backend, shardSamples, classCounts, testSamples }] = await Promise.all([
    startAccumulator(components, init),
    joined,
  ]);
  const parameters = config.totalParameters;
  const data = { shardSamples, ...(classCounts && { classCounts }), testSamples };
  reporter.emit({ type: 'ready', shard: shard.number, parameters, backend, ...data });
  const ready = (isCaughtUp: boolean) => {
    if (isCaughtUp) catchUp.onFeedsCaughtUp();
    init.onReady?.();
    node.enter('ready');
  };
  if (!(await bootstrap.waitForPeers(ready))) {
    const count = `only ${members.contributing()} of ${config.peers} planned peers joined`;
    reporter.warn('PEERS_MISSING', `${count}; starting without shard ${bootstrap.missingShards().join(', ')}`);
  }
  if (init.sumsSteps && isGossip(config) && config.peers > MAX_DIRECT_PEERS) await bootstrap.waitForRoutes();
  if (init.onMet !== undefined) await init.onMet();
  // Snapshot requests start only now, so that a joiner can choose the fastest source among all peers.
  catchUp.start();
  let isCaughtUp: boolean;
  do isCaughtUp = await catchUp.reachSwarm(absorb, signal);
  while (!isRestoring && (await awaitLostSwarm({ members, inbox: exchange.inbox, clock }, signal)));
  if (!isCaughtUp) {
    exchange.hasStartedBehind = true;
    reporter.warn('TOO_FAR_BEHIND', 'timed out while catching up with the other peers; starting to train anyway');
  }
  node.enter('training');
  if (init.onTraining !== undefined) await init.onTraining();
  const { swarm } = node.metrics;
  const counters = { samples: swarm.own, swarmSamples: swarm.samples(), bytesSent: network.traffic().bytesSent };
  reporter.emit({ type: 'started', members: members.contributing(), ...counters });
}

async function startAccumulator(
  { checkpoints, node: { exchange, conflicts, sites, reporter } }: StartupComponents,
  { shard, onSettled, onStarted }: StartupInit,
): Promise<AccumulatorInfo> {
  onSettled?.(shard.number);
  // Without a checkpoint the version vector is empty, so the feeds can open before the data has loaded.
  const { isRestoring } = checkpoints;
  if (!isRestoring) exchange.open([]);
  const info = await checkpoints.startAccumulator();
  if (isRestoring) exchange.open(info.vector);
  exchange.begin();
  onStarted?.();
  conflicts.dataDigest = info.dataDigest;
  if (info.countsBySize) sites.samples = info.shardSamples;
  // A custom learner may have codes of its own.
  for (const { code, message } of info.warnings ?? []) reporter.emit({ type: 'warning', code, message });
  return info;
}
