import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { StateFolder } from '../peer/checkpoint/state-folder.ts';
import { LAN } from '../protocols/transports/libp2p/host-port.ts';
import { identityKey } from '../protocols/transports/libp2p/identity-key.ts';
import { allowedPeers } from '../runner/keys/allowed-peers.ts';
import { INVITATION_VARIABLE, readInvitation } from '../runner/keys/invitation.ts';
import { readKeyFile } from '../runner/keys/key-file.ts';
import { configError, type MurmurError } from '../src/support/errors.ts';
import { rejectOnAbort } from '../src/support/linked-abort.ts';
import { nodeDisk } from '../src/system/disk.ts';
import { fetchRun } from '../trainer/run/fetch-run.ts';
import type { DataChoices } from '../trainer/run/local-data.ts';
import { withCodeOfScenario } from '../trainer/run/methods-file.ts';
import { prepareRun } from '../trainer/run/prepare-peers.ts';
import { printNotice } from './output.ts';
import { type PeerFlags, runPeerProcess, settingsOf, takesPeerFlags } from './peer-process.ts';

type JoinFlags = PeerFlags & DataChoices;

export const joinCommand = takesPeerFlags(
  new Command('join')
    .description('fetch a run from its peers with an invitation, and train in it')
    .argument(
      '[invitation]',
      `the string that murmur invite printed, or a file with it (default: ${INVITATION_VARIABLE})`,
    ),
)
  .option('--test-data <path>', "path of the run's shared test set on this machine, if it has one")
  .option('--download', 'allow downloading a built-in data set from its public mirrors')
  .action(async (argument: string | undefined, flags: JoinFlags) => {
    // Other users of this machine can read the command line of a process.
    process.title = 'murmur join';
    await runPeerProcess(flags, (signal) => Promise.race([prepareInvited(argument, flags), rejectOnAbort(signal)]));
  });

async function prepareInvited(argument: string | undefined, flags: JoinFlags): ReturnType<typeof prepareRun> {
  const given = argument ?? process.env[INVITATION_VARIABLE];
  if (!given?.trim())
    throw invalid('none was given', `pass the string or a file with it, or set ${INVITATION_VARIABLE}`);
  const { key: invitedKey, digest, ...invited } = await readInvitation(given, 'invitation');
  if (digest === null) throw invalid('is for your own training loop', 'pass it as invite= to murmuration.join');
  const key = flags.key === undefined ? invitedKey : await readKeyFile(flags.key);
  const addresses = {
    join: [...invited.join, ...(flags.join ?? [])],
    relays: [...invited.relays, ...(flags.relay ?? [])],
  };
  const folder = mkdtempSync(join(tmpdir(), 'murmur-join-'));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  const manifest = await fetchRun({
    ...addresses,
    ...(await identityIn(flags.state)),
    sharedKey: key,
    allowed: flags.allow === undefined ? null : await allowedPeers(flags.allow),
    lan: addresses.join.includes(LAN) ? digest : null,
    digest,
    choices: flags,
    startFile: join(folder, 'start.mur'),
    notify: printNotice,
  });
  return prepareRun(await withCodeOfScenario(manifest, flags.scenario), key, {
    ...settingsOf(flags),
    join: addresses.join,
    relay: addresses.relays,
  });
}

/** Peers with an allowlist answer only the identity in this peer's state folder. */
async function identityIn(folder: string | undefined): Promise<{ privateKey?: ReturnType<typeof identityKey.read> }> {
  if (folder === undefined) return {};
  const state = await StateFolder.open(nodeDisk, folder);
  try {
    return { privateKey: await state.key(identityKey) };
  } finally {
    await state.close();
  }
}

function invalid(problem: string, hint: string): MurmurError {
  return configError('invitation', problem, hint);
}
