import { Command } from 'commander';
import { makeKey } from '../runner/keys/make-key.ts';
import { printable } from '../src/support/printable.ts';

export const keyCommand = new Command('key')
  .description('write the secret key that peers need to join a swarm')
  .argument('<file>', 'key file to write; an existing key is kept')
  .action(async (file: string) => {
    const action = (await makeKey(file)) ? 'wrote a new key to' : 'kept the existing key in';
    process.stdout.write(`${action} ${printable(file)}: give it to every peer, and keep it secret\n`);
  });
