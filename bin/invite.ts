import { fchmodSync, fstatSync } from 'node:fs';
import { Command } from 'commander';
import { MAX_NAMED_RELAYS } from '../protocols/transports/libp2p/relay/constants.ts';
import { formatInvitation, MAX_INVITED_ADDRESSES } from '../runner/keys/invitation.ts';
import { readGivenKey, userKeyFile } from '../runner/keys/run-key.ts';
import { manifestDigest } from '../src/config/run-identity.ts';
import { configError } from '../src/support/errors.ts';
import { PRIVATE_FILE_MODE } from '../src/system/private-files.ts';
import { systemClock } from '../src/system/system-clock.ts';
import { readManifest } from '../trainer/run/manifest-file.ts';
import { collectAddresses, parseExpiry, parsePeers } from './flags.ts';

interface InviteFlags {
  key?: string;
  join?: string[];
  relay?: string[];
  peers?: number;
  expires?: number;
}

export const inviteCommand = new Command('invite')
  .description("print a secret string with which others can join: the addresses, the key and the run's digest")
  .argument('[manifest.json]', 'manifest written by murmur plan; omit it for your own training loop')
  .option('--key <file>', 'key file of the run (default: the key in MURMUR_KEY)')
  .option('--join <host:port>', 'address of a reachable peer (repeatable)', collectAddresses('--join'))
  .option('--relay <host:port>', 'address or wss:// URL of a relay (repeatable)', collectAddresses('--relay'))
  .option('--peers <n>', 'number of peers of your own training loop', parsePeers)
  .option(
    '--expires <time>',
    'time after which peers refuse to start with it, such as 30m, 24h or 7d; the key stays valid',
    parseExpiry,
  )
  .action(
    async (file: string | undefined, { key: keyFile, join = [], relay: relays = [], peers, expires }: InviteFlags) => {
      checkAddresses(join, relays);
      if (file !== undefined && peers !== undefined) {
        throw configError('--peers', 'the manifest determines the number of peers', 'remove this option');
      }
      const key = await keyToShare(keyFile);
      const manifest = file === undefined ? null : await readManifest(file);
      const digest = manifest && manifestDigest(manifest);
      const usage = manifest === null ? 'murmuration.join(..., invite=INVITATION)' : 'murmur join INVITATION';
      process.stderr.write(
        `Anyone with this invitation can join the run, so send it privately. Use it with ${usage}.\n`,
      );
      const expiresAt = expires && Math.ceil(systemClock.nowMs() / 1000 + expires);
      const invitation = { key, digest, peers: manifest?.peers ?? peers ?? null, join, relays, expiresAt };
      restrictOutputFile();
      process.stdout.write(`${formatInvitation(invitation)}\n`);
    },
  );

/** The user's key is no default here, because it would admit the guest to all of the user's other runs too. */
async function keyToShare(file: string | undefined): Promise<Uint8Array> {
  const key = await readGivenKey(file);
  if (key !== null) return key;
  const problem = 'an invitation needs a key for this run alone, because your user key admits to all your runs';
  const hint =
    'create one with murmur key swarm.key, and pass it as --key here and to every peer and relay; ' +
    `for machines of your own, pass --key ${userKeyFile()}`;
  throw configError('--key', problem, hint);
}

/** The shell has created the file of `> invitation.txt` with the default mode. */
function restrictOutputFile(): void {
  const { fd } = process.stdout;
  const output = fstatSync(fd);
  if (output.isFile() && output.uid === process.geteuid?.()) fchmodSync(fd, PRIVATE_FILE_MODE);
}

function checkAddresses(join: readonly string[], relays: readonly string[]): void {
  if (join.length + relays.length === 0) {
    const hint = 'pass --join with the address of a reachable peer, or --relay with that of a relay';
    throw configError('--join', 'an invitation needs an address', hint);
  }
  const limits = [['--join', join, MAX_INVITED_ADDRESSES] as const, ['--relay', relays, MAX_NAMED_RELAYS] as const];
  for (const [flag, addresses, most] of limits) {
    if (addresses.length > most) throw configError(flag, `got ${addresses.length} addresses`, `name at most ${most}`);
    const wildcard = addresses.find((address) => /^\/ip(4\/0\.0\.0\.0|6\/::)\//.test(address));
    if (wildcard !== undefined) {
      throw configError(flag, `others cannot dial ${wildcard}`, "use the host's public name or address");
    }
  }
}
