import { once } from 'node:events';

/**
 * The arguments that the parent of this process sends once it knows them; see `preparePeerProcess`. Loads what a peer needs meanwhile.
 */
export async function argumentsToCome(): Promise<readonly string[]> {
  const leave = () => process.exit(0);
  process.once('disconnect', leave);
  // It may be gone already, and the thread below would keep this process.
  if (!process.connected) leave();
  const message = once(process, 'message') as Promise<[{ readonly args: readonly string[] }]>;
  const { prepareReplicaThread } = await import('../peer/trainer/threads/replica-threads.ts');
  prepareReplicaThread();
  await import('./peer.ts');
  await import('../peer/trainer/run-peers.ts');
  await import('../protocols/transports/libp2p/network.ts');
  const [{ args }] = await message;
  process.off('disconnect', leave);
  return args;
}
