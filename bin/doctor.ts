import { Command } from 'commander';
import pc from 'picocolors';
import { readInvitation } from '../runner/keys/invitation.ts';
import { readGivenKey, readRunKey } from '../runner/keys/run-key.ts';
import { FIRST_PORT } from '../runner/local/launcher-environment.ts';
import { printable, writeStyled } from '../src/support/printable.ts';
import type { Clock } from '../src/system/clock.ts';
import { systemClock } from '../src/system/system-clock.ts';
import { readManifest } from '../trainer/run/manifest-file.ts';
import type { Finding } from './doctor/finding.ts';
import { exitStatus } from './exit-status.ts';
import { collectAddresses, parsePort } from './flags.ts';

interface DoctorFlags {
  run?: string;
  join?: string[];
  relay?: string[];
  invite?: string;
  key?: string;
  port: number;
  device?: string;
  json?: boolean;
}

const marks = { good: pc.green('ok'), bad: pc.red('!!'), unknown: pc.dim('--') };

type LoadBackendCheck = () => Promise<(clock: Clock) => AsyncIterable<Finding>>;

/** @param loadBackendCheck Null in the Python package, which has no built-in trainer. */
export const doctorCommand = (loadBackendCheck: LoadBackendCheck | null): Command =>
  new Command('doctor')
    .description('check this machine: Node.js, backend speed, GPU, port, clock, disk and connections to peers')
    .option('--port <n>', 'port that the peer will listen on', parsePort, FIRST_PORT)
    .option('--run <manifest.json>', 'manifest of the run, to compare with those of the peers')
    .option(
      '--join <host:port>',
      'address of a peer to test the connection to (repeatable)',
      collectAddresses('--join'),
    )
    .option(
      '--relay <host:port>',
      'address or wss:// URL of a relay to test, with its peers (repeatable)',
      collectAddresses('--relay'),
    )
    .option('--invite <invitation>', 'invitation, or a file with it, that supplies the addresses and the key')
    .option('--key <file>', 'key file of the run (default: the key in MURMUR_KEY, or else your user key)')
    .option(
      '--device <name>',
      'instead, train two PyTorch peers on cuda, mps or cpu, and check their weights and speed',
    )
    .option('--json', 'print the findings as one line of JSON')
    .action(async (flags: DoctorFlags) => {
      const findings: Finding[] = [];
      for await (const finding of runChecks(flags, loadBackendCheck)) {
        findings.push(finding);
        if (!flags.json) writeStyled(process.stdout, lineOf(finding));
      }
      const ok = findings.every(({ state }) => state !== 'bad');
      if (flags.json) process.stdout.write(`${JSON.stringify({ ok, findings })}\n`);
      process.exit(ok ? exitStatus.reached : exitStatus.failed);
    });

async function* runChecks(
  { port, device, run, invite, key: keyFile, ...flags }: DoctorFlags,
  loadBackendCheck: LoadBackendCheck | null,
): AsyncIterable<Finding> {
  if (device !== undefined) return yield* (await import('./doctor/device.ts')).deviceFindings(device);
  const invitation = invite === undefined ? null : await readInvitation(invite, '--invite');
  const addresses = [...(invitation?.join ?? []), ...(flags.join ?? [])];
  const relays = [...(invitation?.relays ?? []), ...(flags.relay ?? [])];
  const manifest = run === undefined ? null : await readManifest(run);
  const key = invitation?.key ?? (await readGivenKey(keyFile));
  const { machineFindings } = await import('./doctor/machine.ts');
  for (const finding of machineFindings(port)) yield await finding;
  if (loadBackendCheck !== null) yield* (await loadBackendCheck())(systemClock);
  if (addresses.length + relays.length === 0) return;
  const { peerFindings } = await import('./doctor/peers.ts');
  yield* await peerFindings(systemClock, { manifest, addresses, relays, key: key ?? (await readRunKey(undefined)) });
}

function lineOf({ check, state, found, hint }: Finding): string {
  const mark = process.stdout.isTTY ? marks[state] : { good: 'ok', bad: '!!', unknown: '--' }[state];
  const hintLine = hint === null ? '' : `${' '.repeat(28)}${printable(hint)}\n`;
  return `${mark}  ${printable(check).padEnd(22)}  ${printable(found)}\n${hintLine}`;
}
