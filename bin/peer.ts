import { Command } from 'commander';
import { preparePeers } from '../trainer/run/prepare-peers.ts';
import { type PeerFlags, runPeerProcess, settingsOf, takesPeerFlags } from './peer-process.ts';

export const peerCommand = takesPeerFlags(
  new Command('peer')
    .description('start one peer of a multi-machine run')
    .requiredOption('--run <manifest.json>', 'manifest written by murmur plan; all peers must use the same one'),
)
  .addHelpText(
    'after',
    `
Run the same command on every machine. Under Slurm, torchrun or MPI, peers find each other automatically:
  srun murmur peer --run manifest.json
Without a launcher, pass the address of any other peer:
  murmur peer --run manifest.json --listen 0.0.0.0:4001 --join node0:4001
On one local network, no address is needed:
  murmur peer --run manifest.json --join lan
Behind home routers, pass the address of a relay:
  murmur peer --run manifest.json --key swarm.key --relay relay.example.org:4001
All peers need the same key. Machines that share your home folder have it; see murmur key --help.`,
  )
  .action((flags: PeerFlags & { run: string }) =>
    runPeerProcess(flags, () => preparePeers(flags.run, settingsOf(flags))),
  );
