import { once } from 'node:events';
import { Command } from 'commander';
import { StateFolder } from '../peer/checkpoint/state-folder.ts';
import { RelayForwarder } from '../peer/forwarding/relay-forwarder.ts';
import { identityKey } from '../protocols/transports/libp2p/identity-key.ts';
import { RELAY_BYTES_PER_SECOND } from '../protocols/transports/libp2p/relay/constants.ts';
import { allowedPeers } from '../runner/keys/allowed-peers.ts';
import { readRunKey } from '../runner/keys/run-key.ts';
import { FIRST_PORT } from '../runner/local/launcher-environment.ts';
import type { PeerName } from '../src/sum/origin.ts';
import { formatBytes } from '../src/support/format.ts';
import { printable } from '../src/support/printable.ts';
import { nodeDisk } from '../src/system/disk.ts';
import { systemClock } from '../src/system/system-clock.ts';
import { exitStatus } from './exit-status.ts';
import { collectAddresses, parseBudget } from './flags.ts';
import { stopOnSignals } from './stop-on-signals.ts';

/** Bounds the memory and the output that refused peers can cause. */
const MAX_DENIALS_PRINTED = 256;

interface RelayFlags {
  listen?: string[];
  key?: string;
  allow?: string;
  budget: number;
  state?: string;
}

export const relayCommand = new Command('relay')
  .description('connect peers that cannot reach each other, and forward updates for slow uplinks; it holds no model')
  .option(
    '--listen <host:port>',
    `address to listen on; open its port for TCP and UDP, or use ws://host:port behind a reverse proxy (repeatable, default: 0.0.0.0:${FIRST_PORT})`,
    collectAddresses('--listen'),
  )
  .option('--key <file>', 'key file of the run (default: the key in MURMUR_KEY, or else your user key)')
  .option('--allow <file>', 'file with the peer IDs that may use the relay, one per line (default: all with the key)')
  .option(
    '--budget <bytes>',
    'limit on the bytes per second relayed and forwarded in total',
    parseBudget,
    RELAY_BYTES_PER_SECOND,
  )
  .option('--state <folder>', "folder that keeps the relay's peer ID across restarts, for peers that use --allow")
  .action(async (flags: RelayFlags) => {
    const { signal } = stopOnSignals();
    const stopped = once(signal, 'abort');
    const sharedKey = await readRunKey(flags.key);
    const allowed = flags.allow === undefined ? null : await allowedPeers(flags.allow);
    const { createLibp2pNetwork } = await import('../protocols/transports/libp2p/network.ts');
    const state = flags.state === undefined ? null : await StateFolder.open(nodeDisk, flags.state);
    try {
      const network = await createLibp2pNetwork({
        listen: flags.listen ?? [`/ip4/0.0.0.0/tcp/${FIRST_PORT}`],
        sharedKey,
        allowed,
        onDenied: denialPrinter(),
        dedicatedRelay: { bytesPerSecond: flags.budget },
        budget: flags.budget,
        onWarning: (_code, message) => print(`warning: ${message}`),
        ...(state && { privateKey: await state.key(identityKey) }),
      });
      network.onConnection((peer, connected) => print(`peer ${peer} ${connected ? 'connected' : 'disconnected'}`));
      const forwarder = new RelayForwarder({ network, clock: systemClock }, flags.budget, (peer, problem) =>
        print(`dropped an invalid message from ${peer}: ${problem}`),
      );
      forwarder.start();
      await network.start();
      print(`relay listening on ${network.addresses.join(', ')}`);
      await stopped;
      forwarder.stop();
      await network.stop();
      print(`stopped after sending ${formatBytes(network.traffic().bytesSent)}`);
    } finally {
      await state?.close();
    }
    process.exit(exitStatus.reached);
  });

/** Returns a function that prints each refused peer only once, because it keeps redialing. */
function denialPrinter(): (peer: PeerName) => void {
  const printed = new Set<PeerName>();
  return (peer) => {
    if (printed.has(peer) || printed.size >= MAX_DENIALS_PRINTED) return;
    printed.add(peer);
    print(`refused peer ${peer}, which --allow does not list`);
  };
}

function print(line: string): void {
  process.stdout.write(`${new Date().toISOString().slice(11, 19)}  ${printable(line)}\n`);
}
