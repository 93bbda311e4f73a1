#!/usr/bin/env node
import '../src/system/no-debugger.ts';
import { once } from 'node:events';
import { ARGUMENTS_TO_COME } from '../runner/local/prepared-process.ts';
import { enableCodeCache } from '../src/system/code-cache.ts';

const given = process.argv.slice(2);
enableCodeCache(given[0] === ARGUMENTS_TO_COME ? 'peer' : (/^[a-z-]{1,20}$/.exec(given[0] ?? '')?.[0] ?? 'murmur'));
// Only the modules that are loaded from here on go through the cache.
const { commands, examples } = await import('./commands.ts');
const { main } = await import('./main.ts');
const { programFor } = await import('./program.ts');
await main(async () => {
  const args = given[0] === ARGUMENTS_TO_COME ? await argumentsToCome() : given;
  await (await programFor(args, commands, examples)).parseAsync(args, { from: 'user' });
});

/**
 * Waits for the parent to send this process's arguments, and loads the peer's modules meanwhile. See
 * `preparePeerProcess`.
 */
async function argumentsToCome(): Promise<readonly string[]> {
  const exit = () => process.exit(0);
  process.once('disconnect', exit);
  // The parent may already have exited, and the thread below would keep this process alive.
  if (!process.connected) exit();
  const message = once(process, 'message') as Promise<
    [{ readonly args: readonly string[]; readonly variables?: object }]
  >;
  const { prepareLearnerThread } = await import('../trainer/learner/threads/learner-threads.ts');
  prepareLearnerThread();
  await import('./peer.ts');
  await import('../trainer/run/run-peers.ts');
  await import('../protocols/transports/libp2p/network.ts');
  const [{ args, variables }] = await message;
  Object.assign(process.env, variables);
  process.off('disconnect', exit);
  return args;
}
