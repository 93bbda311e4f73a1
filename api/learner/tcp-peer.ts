import { randomBytes } from 'node:crypto';
import type { PeerEvent } from '../../peer/events/events.ts';
import { HostedLearner } from '../../peer/learner/hosted-learner.ts';
import { answerCall, type SendCall } from '../../peer/learner/learner-calls.ts';
import { LearnerRunner } from '../../peer/learner/learner-runner.ts';
import { Peer } from '../../peer/learner/peer.ts';
import { OwnShard } from '../../peer/membership/shard-assignment.ts';
import { createLibp2pNetwork } from '../../protocols/transports/libp2p/network.ts';
import { KEY_BYTES } from '../../protocols/transports/libp2p/shared-key.ts';
import { unlessKeysDiffer } from '../../runner/keys/key-watch.ts';
import { readRunKey } from '../../runner/keys/run-key.ts';
import { Identity } from '../../src/sum/identity.ts';
import { configError } from '../../src/support/errors.ts';
import type { Warn } from '../../src/support/warnings.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { yieldWhenDue } from '../../src/system/yield-when-due.ts';
import { type PeerResult, resolveSwarm, type SwarmDefinition, tensorsOf } from './definition.ts';

export interface RunPeerOptions {
  /** Multiaddrs to listen on, such as `/ip4/0.0.0.0/tcp/4001`. */
  readonly listen: readonly string[];
  /** Multiaddrs of other peers. The first peer needs none. */
  readonly join?: readonly string[];
  /** This peer's shard, counted from 0. By default the peers agree on one each. */
  readonly shard?: number;
  /** A pre-shared key of 32 bytes. The default is the key in `MURMUR_KEY`, or else the user's key. */
  readonly key?: Uint8Array;
  readonly onEvent?: (event: PeerEvent) => void;
  /** Makes the peer leave early. It still returns its weights. */
  readonly signal?: AbortSignal;
}

/** See `runPeer`. */
export async function runTcpPeer(definition: SwarmDefinition, options: RunPeerOptions): Promise<PeerResult> {
  const { listen, join = [], onEvent = () => {}, signal = new AbortController().signal } = options;
  const swarm = resolveSwarm(definition);
  checkOptions(options, swarm.config.peers);
  const budget = swarm.config.exchange.budgetBytesPerSecond;
  const sharedKey = options.key ?? (await readRunKey(undefined));
  const network = await createLibp2pNetwork({ listen, announce: [], sharedKey, allowed: null, budget });
  const identity = new Identity(network.self, () => randomBytes(8).readBigUInt64BE());
  const shard = new OwnShard(options.shard ?? null);
  const clock = systemClock;
  let runner: LearnerRunner | undefined;
  const send: SendCall = async (call) => {
    // A synchronous learner would otherwise block all network I/O.
    await new Promise(setImmediate);
    runner ??= new LearnerRunner(swarm, clock, shard.number);
    return answerCall(runner, call);
  };
  const learner = new HostedLearner({ clock, send, pause: yieldWhenDue }, { ...swarm, origin: identity.origin });
  const warn: Warn = (code, message) =>
    onEvent({ atMs: clock.nowMs(), peer: network.self, type: 'warning', code, message });
  const peer = new Peer(
    { network, clock, learner, watchJoin: (joining) => unlessKeysDiffer(network, join, warn, joining) },
    { config: swarm.config, shard, identity, join, emit: onEvent, signal },
  );
  const report = await peer.run();
  return { report, tensors: tensorsOf(learner.host.accumulator.copySum().values, swarm.config) };
}

function checkOptions({ shard = 0, key }: RunPeerOptions, peers: number): void {
  if (!Number.isInteger(shard) || shard < 0 || shard >= peers) {
    const hint = `use an integer from 0 to ${peers - 1}`;
    throw configError('shard', `${shard} is out of range`, hint);
  }
  if (key !== undefined && key.length !== KEY_BYTES) {
    const hint = `use ${KEY_BYTES} random bytes, the same on every peer`;
    throw configError('key', `is ${key.length} bytes long`, hint);
  }
}
