import { Command } from 'commander';
import pc from 'picocolors';
import { FIRST_PORT } from '../runner/launcher-environment.ts';
import { readManifest } from '../runner/manifest-file.ts';
import { readRunKey } from '../runner/run-key.ts';
import { MurmurError } from '../src/support/errors.ts';
import { printable, writeStyled } from '../src/support/printable.ts';
import { systemClock } from '../src/support/system-clock.ts';
import type { Finding } from './doctor/finding.ts';
import { exitStatus } from './exit-status.ts';
import { collectAddresses, parsePort } from './flags.ts';

interface DoctorFlags {
  run?: string;
  join?: string[];
  key?: string;
  port: number;
  json?: boolean;
}

const marks = { good: pc.green('ok'), bad: pc.red('!!'), unknown: pc.dim('--') };

export const doctorCommand = new Command('doctor')
  .description('check this machine: Node.js, backend speed, GPU, port, clock, disk and connections to peers')
  .option('--port <n>', 'port that the peer will listen on', parsePort, FIRST_PORT)
  .option('--run <manifest.json>', 'manifest of the run, required with --join')
  .option('--join <multiaddr>', 'address of a peer to test the connection to (repeatable)', collectAddresses('--join'))
  .option('--key <file>', 'key file of the run')
  .option('--json', 'print the findings as one line of JSON')
  .action(async (flags: DoctorFlags) => {
    const findings: Finding[] = [];
    for await (const finding of runChecks(flags)) {
      findings.push(finding);
      if (!flags.json) writeStyled(process.stdout, lineOf(finding));
    }
    const ok = findings.every(({ state }) => state !== 'bad');
    if (flags.json) process.stdout.write(`${JSON.stringify({ ok, findings })}\n`);
    process.exit(ok ? exitStatus.reached : exitStatus.failed);
  });

async function* runChecks({ port, run, join = [], key: keyFile }: DoctorFlags): AsyncIterable<Finding> {
  if (join.length > 0 && run === undefined) {
    const problem = '--join needs the manifest to compare it with those of the peers';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: '--run', problem, hint: 'add --run manifest.json' });
  }
  const manifest = run === undefined ? null : await readManifest(run);
  const key = await readRunKey(keyFile);
  const { machineFindings } = await import('./doctor/machine.ts');
  for (const finding of machineFindings(port)) yield await finding;
  const { backendFindings } = await import('./doctor/backends.ts');
  yield* backendFindings(systemClock);
  if (manifest === null || join.length === 0) return;
  const { peerFindings } = await import('./doctor/peers.ts');
  yield* await peerFindings(systemClock, { manifest, addresses: join, key });
}

function lineOf({ check, state, found, hint }: Finding): string {
  const mark = process.stdout.isTTY ? marks[state] : { good: 'ok', bad: '!!', unknown: '--' }[state];
  const hintLine = hint === null ? '' : `${' '.repeat(28)}${printable(hint)}\n`;
  return `${mark}  ${printable(check).padEnd(22)}  ${printable(found)}\n${hintLine}`;
}
