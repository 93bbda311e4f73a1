import type { Command } from 'commander';
import type { PeerEvent } from '../peer/events/events.ts';
import { FIRST_PORT } from '../runner/local/launcher-environment.ts';
import { type HttpAddress, parseHttpAddress } from '../runner/results/http-server.ts';
import { peerFiles, peerResultLines, peerSinks } from '../trainer/run/peer-output.ts';
import type { PeerSettings, PreparedPeers } from '../trainer/run/prepare-peers.ts';
import { exitStatus, printLines, statusOfPeers } from './exit-status.ts';
import {
  backendHelp,
  collectAddresses,
  collectJoinAddresses,
  collectShards,
  parseBackend,
  parseCheckpointSeconds,
  parseLocalRank,
  parseLocalSize,
  parseLogBytes,
  parsePort,
  parseThreads,
} from './flags.ts';
import { stopOnSignalsOrParentExit } from './stop-on-signals.ts';

export interface PeerFlags extends Omit<PeerSettings, 'shards'> {
  shard?: number[];
  metrics?: HttpAddress;
  json?: boolean;
}

/** Adds the flags that `murmur peer` and `murmur join` share. */
export function takesPeerFlags(command: Command): Command {
  return command
    .option(
      '--listen <host:port>',
      'address to listen on, such as 0.0.0.0:4001 or a multiaddr (repeatable); ' +
        'if omitted, the launcher determines --listen, --join and --shard, or any free port is used',
      collectAddresses('--listen'),
    )
    .option(
      '--port <n>',
      `first port on each host if --listen is omitted (default: the job's own ports, or else ${FIRST_PORT})`,
      parsePort,
    )
    .option(
      '--announce <host:port>',
      'address that other peers should dial, if it differs from --listen (repeatable)',
      collectAddresses('--announce'),
    )
    .option(
      '--join <host:port>',
      'address of any other peer in the run (repeatable), or lan to find them on the local network',
      collectJoinAddresses,
    )
    .option(
      '--relay <host:port>',
      'address or wss:// URL of a relay, for peers that cannot reach each other (repeatable)',
      collectAddresses('--relay'),
    )
    .option('--key <file>', 'key file of the run (default: the key in MURMUR_KEY, or else your user key)')
    .option('--allow <file>', 'file of allowed peer IDs, one per line (default: any peer with the key)')
    .option(
      '--shard <k>',
      'data shard to train on, counted from 0; repeat it to start one peer per shard (default: a free shard)',
      collectShards,
    )
    .option('--threads <n>', "maximum compute threads (default: this process's share of the CPU cores)", parseThreads)
    .option(
      '--local-rank <k>',
      "index of this process on its host, which selects its GPU (default: the launcher's local rank)",
      parseLocalRank,
    )
    .option(
      '--local-size <n>',
      "number of peer processes on this host, which share its GPUs (default: the launcher's)",
      parseLocalSize,
    )
    .option('--data <folder>', 'path of the data set on this machine')
    .option('--scenario <file>', "script that defines the run's own methods, if it has any")
    .option('--backend <name>', backendHelp, parseBackend)
    .option('--state <folder>', "folder for the peer's identity, checkpoints and events, used to resume after a crash")
    .option('--checkpoint-seconds <s>', 'seconds between checkpoints (default: 15)', parseCheckpointSeconds)
    .option('--log-bytes <n>', 'memory limit of the update log (default: 16 times the model size)', parseLogBytes)
    .option(
      '--models <folder>',
      'folder in which to save the trained model as <shard>.mur (default: replicas in the --state folder, or in a new folder in runs)',
    )
    .option(
      '--metrics <[host:]port>',
      'serve Prometheus metrics at /metrics, and events for murmur watch, to those with your metrics token; without a host, only to this machine',
      (text) => parseHttpAddress(text, '--metrics'),
    )
    .option('--json', 'print events as JSON Lines');
}

export function settingsOf(flags: PeerFlags): PeerSettings {
  return { ...flags, shards: flags.shard };
}

/** Runs the peers that `prepare` returns, and exits with their status. */
export async function runPeerProcess(
  flags: PeerFlags,
  prepare: (signal: AbortSignal) => Promise<PreparedPeers>,
): Promise<void> {
  // Install the handlers first, because the parent process may exit during the slow startup.
  using stop = stopOnSignalsOrParentExit();
  try {
    // Exit explicitly, in case a socket or timer is still open.
    process.exit(await train(await prepare(stop.signal), flags, stop.signal));
  } catch (error) {
    if (stop.signal.aborted && error === stop.signal.reason) process.exit(exitStatus.notReached);
    throw error;
  }
}

async function train(peers: PreparedPeers, flags: PeerFlags, signal: AbortSignal): Promise<number> {
  const { manifest } = peers;
  const { models, events } = await peerFiles(manifest, { ...flags, state: peers.state });
  const sinks = await peerSinks(manifest, flags, events);
  const components = { emit: (event: PeerEvent) => sinks.event(event), signal, progress: process.stderr };
  const { converged, reports } = await peers.run(components, models).finally(() => sinks.end());
  if (!flags.json && reports.length > 0) printLines(await peerResultLines(manifest, reports, events));
  return statusOfPeers(manifest, { converged, reports }, signal);
}
