import { Command, Option } from 'commander';
import { FIRST_PORT } from '../runner/launcher-environment.ts';
import { type PeerSettings, preparePeers } from '../runner/prepare-peers.ts';
import { peerSinks } from '../runner/sinks/sinks.ts';
import { exitStatus } from './exit-status.ts';
import {
  backendHelp,
  collectAddresses,
  collectShards,
  parseBackend,
  parseCheckpointSeconds,
  parseLocalRank,
  parseLogBytes,
  parseMetricsPort,
  parsePort,
  parseThreads,
} from './flags.ts';
import { stopOnSignalsOrParentExit } from './stop-on-signals.ts';

interface PeerFlags extends Omit<PeerSettings, 'shards'> {
  run: string;
  shard?: number[];
  /** The former name of `--models`. */
  replicas?: string;
  metrics?: number;
  json?: boolean;
}

export const peerCommand = new Command('peer')
  .description('start one peer of a multi-machine run')
  .requiredOption('--run <manifest.json>', 'manifest written by murmur plan; all peers must use the same one')
  .option(
    '--listen <multiaddr>',
    'address to listen on, such as /ip4/0.0.0.0/tcp/4001 (repeatable); ' +
      'if omitted, the launcher determines --listen, --join and --shard',
    collectAddresses('--listen'),
  )
  .option('--port <n>', `first port on each host if --listen is omitted (default: ${FIRST_PORT})`, parsePort)
  .option(
    '--announce <multiaddr>',
    'address that other peers should dial, if it differs from --listen (repeatable)',
    collectAddresses('--announce'),
  )
  .option('--join <multiaddr>', 'address of any other peer in the run (repeatable)', collectAddresses('--join'))
  .option('--key <file>', 'key file written by murmur plan --key (default: the key in MURMUR_KEY)')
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
  .option('--data <folder>', 'path of the data set on this machine')
  .option('--backend <name>', backendHelp, parseBackend)
  .option('--state <folder>', "folder for the peer's identity and checkpoints, used to resume after a crash")
  .option('--checkpoint-seconds <s>', 'seconds between checkpoints (default: 15)', parseCheckpointSeconds)
  .option('--log-bytes <n>', 'memory limit of the update log (default: 16 times the model size)', parseLogBytes)
  .option('--models <folder>', 'folder in which to save the trained model as <shard>.mur')
  .addOption(new Option('--replicas <folder>').hideHelp().conflicts('models'))
  .option('--metrics <port>', 'serve Prometheus metrics on this port at /metrics', parseMetricsPort)
  .option('--json', 'print events as JSON Lines')
  .addHelpText(
    'after',
    `
Run the same command on every machine. Under Slurm, torchrun or MPI, peers find each other automatically:
  srun murmur peer --run manifest.json --models models
Without a launcher, pass the address of any other peer:
  murmur peer --run manifest.json --listen /ip4/0.0.0.0/tcp/4001 --join /dns4/node0/tcp/4001 --models models`,
  )
  .action(async (flags: PeerFlags) => {
    // Install the handlers first, because the parent process may exit during the slow startup.
    const { signal, release } = stopOnSignalsOrParentExit();
    try {
      const converged = await runPeerProcess(flags, signal);
      // Exit explicitly, in case a socket or timer is still open.
      process.exit(converged ? exitStatus.reached : exitStatus.notReached);
    } finally {
      release();
    }
  });

async function runPeerProcess(flags: PeerFlags, signal: AbortSignal): Promise<boolean> {
  const peers = await preparePeers(flags.run, {
    ...flags,
    shards: flags.shard,
    models: flags.models ?? flags.replicas,
  });
  const sinks = await peerSinks(peers.manifest, { json: flags.json === true, metricsPort: flags.metrics ?? null });
  try {
    const { converged } = await peers.run({ emit: (event) => sinks.event(event), signal, progress: process.stderr });
    return converged;
  } finally {
    await sinks.end();
  }
}
