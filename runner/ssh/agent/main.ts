/** The process that supervises a launch's peers on one host, in the launch's folder there. See ../README.md. */
import { existsSync, readFileSync, rmSync, statSync } from 'node:fs';
import { homedir, networkInterfaces } from 'node:os';
import { delimiter, dirname, join, relative } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { isFailure } from '../../../src/support/errors.ts';
import { namesIn, statsOf } from '../../local/file-stamps.ts';
import { LineFile } from '../../local/line-file.ts';
import { localModules } from '../../script/local-modules.ts';
import { findNodeBeside } from '../shell-words.ts';
import { checkScript, sourceDigest, workdirOf } from './check-script.ts';
import { HostPeers } from './host-peers.ts';
import { findPackage, installPackage } from './package-cache.ts';
import { reservePorts } from './ports.ts';
import { type Entry, FILES, type Job, type ReadyHost } from './protocol.ts';
import { isEnvironment, savedFiles, unpackWorkingCopy } from './working-copy.ts';

const POLL_INTERVAL_MS = 200;
/** The reason for a stop that only concerns this host. To the launcher, it looks like the agent's death. */
const SHUTDOWN = 'shutdown';
/** Only a launcher knows whether the other hosts are alive. Without one for this long, a host stops waiting for them. */
const UNATTENDED_MS = 3_600_000;

const job: Job = JSON.parse(readFileSync(FILES.job, 'utf8'));
const journal = new LineFile(job.journal, () => {}, statSync(job.journal).size);
const write = (entry: Entry) => journal.append(JSON.stringify(entry));
const stop = new AbortController();
const attended = { mtimeMs: 0, agoMs: 0 };
const startedAtMs = statSync(FILES.job).mtimeMs;
let peers: HostPeers | null = null;

function poll(): void {
  const mtimeMs = statsOf(FILES.followed)?.mtimeMs ?? 0;
  attended.agoMs = mtimeMs === attended.mtimeMs ? attended.agoMs + POLL_INTERVAL_MS : 0;
  attended.mtimeMs = mtimeMs;
  const isUnattended = attended.agoMs > UNATTENDED_MS;
  if (existsSync(FILES.stop) || (peers === null && isUnattended)) stop.abort();
  if (job.restarts > 0 || isUnattended) peers?.supervisor.stopWaiting();
}

/** Checks what the program needs, and returns its folder. */
function prepare({ program, host, copies }: Job): { cwd: string } & Pick<ReadyHost, 'sources'> {
  if (program.kind === 'trainer') {
    if (copies) unpackWorkingCopy(null);
    return { cwd: process.cwd(), sources: {} };
  }
  const cwd = copies ? unpackWorkingCopy(workdirOf(program, host)) : workdirOf(program, host);
  const bin = dirname(checkScript(program.command, cwd, host));
  if (isEnvironment(dirname(bin))) process.env['PATH'] = bin + delimiter + process.env['PATH'];
  // A path outside the folder gets the name that it has on the launcher.
  const nameOf = (file: string) =>
    relative(
      program.command.some(
        (word) => word.startsWith('/') && /\.\w+$/.test(word) && file.startsWith(`${dirname(word)}/`),
      )
        ? program.folder
        : cwd,
      file,
    );
  return {
    cwd,
    sources: Object.fromEntries(localModules(program.command, cwd).map((file) => [nameOf(file), sourceDigest(file)])),
  };
}

function prefixOf({ program }: Job): string[] {
  if (program.kind === 'script') return [];
  if (program.murmur === null) return [process.execPath, findPackage() ?? installPackage()];
  // With the trap, the shell waits for a peer that is being stopped.
  return ['/bin/sh', '-c', `trap : TERM; ${findNodeBeside(program.murmur)} ${program.murmur} "$@"`, 'sh'];
}

function ownAddresses(): string[] {
  return Object.values(networkInterfaces()).flatMap((each = []) =>
    each.flatMap(({ address, internal, scopeid }) => (internal || scopeid ? [] : address)),
  );
}

async function run(): Promise<void> {
  Object.assign(process.env, JSON.parse(readFileSync(FILES.variables, 'utf8')));
  rmSync(FILES.variables);
  const { cwd, sources } = prepare(job);
  const lacksPackage = job.program.kind === 'trainer' && job.program.murmur === null && findPackage() === undefined;
  write({
    type: 'ready',
    home: homedir(),
    addresses: ownAddresses(),
    ports: await reservePorts(job),
    lacksPackage,
    sources,
  });
  while (!stop.signal.aborted && !existsSync(FILES.start)) await delay(POLL_INTERVAL_MS);
  if (stop.signal.aborted) return;
  peers = new HostPeers(write, {
    job,
    starts: JSON.parse(readFileSync(FILES.start, 'utf8')),
    prefix: prefixOf(job),
    cwd,
  });
  await peers.supervisor.run(stop.signal);
}

process.on('SIGHUP', () => {});
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => stop.abort(SHUTDOWN));
setInterval(poll, POLL_INTERVAL_MS);
// An earlier agent may have died in the middle of a line.
journal.append('');
await run().catch((error: Error) => {
  const given =
    isFailure(error) && error.failure.code === 'CONFIG_INVALID'
      ? error.failure
      : { field: null, problem: error.message, hint: '' };
  write({ type: 'failure', field: given.field, problem: given.problem, hint: given.hint });
});
rmSync(FILES.key, { force: true });
// A resumed run finds the models of the earlier one.
const models = namesIn(FILES.models)
  .map((name) => join(FILES.models, name))
  .filter((path) => path.endsWith('.mur') && statSync(path).mtimeMs >= startedAtMs);
for (const path of [...models, ...savedFiles()]) write({ type: 'result', path });
if (stop.signal.reason !== SHUTDOWN) write({ type: 'ended', wasStopped: stop.signal.aborted });
await journal.close();
process.exit(0);
