/**
 * The process that supervises a launch's peers on one host, in the launch's folder there. Its argument is the number of
 * agents that have run there before. See ../README.md.
 */
import '../../../src/system/no-debugger.ts';
import { existsSync, fsyncSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { tryOrNull } from '../../../src/support/try-or-null.ts';
import { openFile } from '../../../src/system/open-file.ts';
import { systemClock } from '../../../src/system/system-clock.ts';
import { Journal } from '../../launch/host/journal.ts';
import { prefixOf } from '../../launch/host/journaled-peer.ts';
import { reservePorts } from '../../launch/host/ports.ts';
import { prepareProgram } from '../../launch/host/prepare-program.ts';
import { type Entry, FILES, failureEntry, type Job, type PeerStart } from '../../launch/host/protocol.ts';
import { savedFiles } from '../../launch/host/working-copy.ts';
import { namesIn, statsOf } from '../../local/file-stamps.ts';
import { externalAddresses } from '../../local/interfaces.ts';
import { LineFile } from '../../local/line-file.ts';
import { releaseSpace, reserveSpace } from './disk-space.ts';
import { HostPeers } from './host-peers.ts';
import { findPackage, installPackage } from './package-cache.ts';

const POLL_INTERVAL_MS = 200;
const HEARTBEAT_MS = 30_000;
/** Only a launcher knows whether the other hosts are alive. Without one for this long, a host stops waiting for them. */
const UNATTENDED_MS = 3_600_000;

/** After an `interruption`, such as a shutdown, the run goes on, and a launcher starts this agent again. */
type StopReason = 'request' | 'interruption' | 'dismissal';

const restarts = Number(process.argv[2]);
const job: Job = JSON.parse(readFileSync(FILES.job, 'utf8'));
const journalBytes = statSync(job.journal).size;
const journalFile = new LineFile(job.journal, () => {}, journalBytes);
const journal = new Journal((line) => journalFile.append(line), systemClock, journalBytes);
const write = (entry: Entry) => journal.write(entry);
const stopping = new AbortController();
const stop = (reason: StopReason) => stopping.abort(reason);
const attended = { mtimeMs: 0, agoMs: 0 };
let peers: HostPeers | null = null;

function interrupt(what: string): void {
  if (!stopping.signal.aborted) write({ type: 'notice', text: `the agent on ${job.host} ${what}` });
  stop('interruption');
}

function poll(): void {
  const mtimeMs = statsOf(FILES.followed)?.mtimeMs ?? 0;
  attended.agoMs = mtimeMs === attended.mtimeMs ? attended.agoMs + POLL_INTERVAL_MS : 0;
  attended.mtimeMs = mtimeMs;
  const isUnattended = attended.agoMs > UNATTENDED_MS;
  if (existsSync(FILES.stop) || (peers === null && isUnattended)) stop('request');
  // No command could find this agent anymore, or stop it.
  if (isDeleted(FILES.job)) interrupt('has lost its folder');
  if (existsSync(FILES.dismissed) && (peers?.areAllWaiting ?? true)) stop('dismissal');
  if (restarts > 0 || isUnattended) peers?.supervisor.stopWaiting();
  journal.poll();
  // The launcher may be waiting for an entry that a full disk has held up.
  journalFile.retry();
}

/** A file that cannot be read, as after a Kerberos ticket has expired, does not count. */
function isDeleted(file: string): boolean {
  return tryOrNull(() => statSync(file, { throwIfNoEntry: false }) === undefined) ?? false;
}

function beat(): void {
  try {
    writeFileSync(FILES.heartbeat, '');
  } catch {
    // The launcher reports a full disk.
  }
}

/** Makes the files of this folder survive a power cut, so that the agent can be started again. */
function flushFolder(): void {
  for (const name of [...namesIn('.').filter((each) => statsOf(each)?.isFile()), '.']) {
    try {
      using file = openFile(name);
      fsyncSync(file.fd);
    } catch {
      // A launcher's probe may be gone already, and some file systems cannot flush a folder.
    }
  }
}

function readStarts(): PeerStart[] | null {
  return existsSync(FILES.start) ? JSON.parse(readFileSync(FILES.start, 'utf8')) : null;
}

async function run(): Promise<void> {
  const { signal } = stopping;
  if (!reserveSpace()) throw new Error(`the disk of ${process.cwd()} is full`);
  Object.assign(process.env, JSON.parse(readFileSync(FILES.variables, 'utf8')));
  const { cwd, sources, warnings } = await prepareProgram(job, signal);
  for (const warning of signal.aborted ? [] : warnings) write({ type: 'notice', text: `warning: ${warning}` });
  const lacksPackage = job.program.kind === 'trainer' && job.program.murmur === null && findPackage() === undefined;
  const ports = await reservePorts(job.shards.length, job.port, readStarts()?.[0]?.port);
  const { maxRestarts, copies } = job;
  write({
    type: 'ready',
    home: homedir(),
    addresses: externalAddresses(),
    ports,
    lacksPackage,
    sources,
    maxRestarts,
    copies,
  });
  while (!signal.aborted && !existsSync(FILES.start)) await delay(POLL_INTERVAL_MS);
  if (signal.aborted) return;
  flushFolder();
  const starts = readStarts()!.map((start, rank) => ({ ...start, port: ports[rank]! }));
  const prefix = prefixOf(job.program, () => findPackage() ?? installPackage());
  peers = new HostPeers(write, { job, restarts, starts, prefix, cwd });
  await peers.supervisor.run(signal);
}

function writeResults(): void {
  // A resumed run finds the models of the earlier one.
  const launchedAtMs = statSync(FILES.job).mtimeMs;
  const models = namesIn(FILES.models)
    .map((name) => join(FILES.models, name))
    .filter((path) => path.endsWith('.mur') && statSync(path).mtimeMs >= launchedAtMs);
  for (const path of [...models, ...savedFiles()]) write({ type: 'result', path });
}

process.on('SIGHUP', () => {});
for (const signal of ['SIGINT', 'SIGTERM', 'SIGUSR1', 'SIGUSR2'])
  process.on(signal, () => interrupt('was stopped by a signal'));
setInterval(poll, POLL_INTERVAL_MS);
setInterval(beat, HEARTBEAT_MS);
beat();
// An earlier agent may have died in the middle of a line.
journalFile.append('');
await run().catch((error: Error) => {
  // After a reboot, a port may be taken or a file system not yet mounted.
  if (restarts > 0 && peers === null) interrupt(`cannot start: ${error.message}`);
  if (stopping.signal.reason === 'interruption') return;
  write(failureEntry(error));
});
releaseSpace();
if (stopping.signal.reason !== 'interruption') {
  for (const secret of [FILES.key, FILES.variables]) rmSync(secret, { force: true });
  writeResults();
  write({ type: 'ended', wasStopped: stopping.signal.reason === 'request' });
}
await journalFile.close();
rmSync(FILES.heartbeat, { force: true });
flushFolder();
process.exit(0);
