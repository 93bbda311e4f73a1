import { Command } from 'commander';
import { ensureKeyFile } from '../runner/keys/key-file.ts';
import { userKeyFile } from '../runner/keys/run-key.ts';
import { printable } from '../src/support/printable.ts';

export const keyCommand = new Command('key')
  .description('write the secret key that peers need to join a swarm')
  .argument('[file]', 'key file to write; an existing key is kept (default: your user key, which peers use by default)')
  .action(async (given: string | undefined) => {
    const file = given ?? userKeyFile();
    const action = (await ensureKeyFile(file)).isNew ? 'wrote a new key to' : 'kept the existing key in';
    const use = given === undefined ? 'copy it to the same place on your other machines' : 'give it to every peer';
    process.stdout.write(`${action} ${printable(file)}: ${use}, and keep it secret\n`);
  });
