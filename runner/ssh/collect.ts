import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { PeerEvent } from '../../peer/events/events.ts';
import { formatQuantity } from '../../src/support/format.ts';
import { peerEventSchema } from '../local/event-schema.ts';
import { FileTail } from '../local/file-tail.ts';
import { LineFile } from '../local/line-file.ts';
import { jsonIn } from '../logs/read-log.ts';
import { entrySchema, FILES } from './agent/protocol.ts';
import type { FollowedHost } from './followed-host.ts';
import { HOSTS_FOLDER, journalOf, type LaunchedRun } from './launched-run.ts';
import { reasonOf } from './remote-folder.ts';

/** Whether a run has ended early, with checkpoints from which it can go on. */
export function isResumable(run: LaunchedRun): boolean {
  const needed = run.manifest === null ? run.metrics.peers.length : 1;
  return (run.hasTrained || run.record.isResumed) && (run.wasStopped || run.finishedShards.length < needed);
}

/**
 * Fetches the results of each host that has ended, removes what is no longer needed there, and reports what is left. It then writes
 * `events.jsonl` and each peer's output. Calling it again only does what is still to do.
 */
export async function collect(run: LaunchedRun): Promise<void> {
  await Promise.all(run.hosts.map((host, index) => collectHost(run, host, join(run.folder, HOSTS_FOLDER, `${index}`))));
  await writeLogs(run);
}

export function outputFileOf({ folder }: LaunchedRun, shard: number): string {
  return join(folder, `output-${shard}.log`);
}

export function describeLost({ name, lost, folder, shards }: FollowedHost): string {
  const left = `${formatQuantity(shards.length, 'peer')} may still be running there, and ${folder.path} holds the logs, any checkpoints and models, and the key until the peers end`;
  return `cannot reach ${name} (${lost}); ${left}`;
}

async function collectHost(run: LaunchedRun, host: FollowedHost, saved: string): Promise<void> {
  const { name, folder, results, ended } = host;
  const removedFile = `${saved}.removed`;
  if (!host.isOver && host.lost !== null)
    run.notify(`${describeLost(host)}; run murmur stop or murmur fetch when it is back`);
  if (!host.isOver || existsSync(removedFile)) return;
  const isModel = (path: string) => path.startsWith(`${FILES.models}/`);
  const targetOf = (path: string) =>
    isModel(path) ? join(run.folder, path) : join(saved, path.replace(`${FILES.work}/`, ''));
  const missing = new Map(
    [...results].map((path) => [path, targetOf(path)] as const).filter(([, target]) => !existsSync(target)),
  );
  try {
    await folder.fetch(missing);
    if (![...missing.keys()].every(isModel))
      run.notify(`the files that the script has saved on ${name} are in ${saved}`);
    const hasDied = ended === null && run.hasTrained;
    // A copy of the working folder may hold the script's own checkpoints.
    const mayHoldCheckpoints = run.record.state === null || !run.hasTrained || ![...results].every(isModel);
    const keeps = hasDied || (isResumable(run) && mayHoldCheckpoints);
    await folder.release(journalOf(run.record), keeps);
    if (hasDied) run.notify(`the agent on ${name} has died, perhaps in a reboot; any files remain in ${folder.path}`);
    else if (keeps) run.notify(`the checkpoints of ${name} remain in ${folder.path}`);
    else await writeFile(removedFile, '');
  } catch (error) {
    const left = [...missing].flatMap(([path, target]) => (existsSync(target) ? [] : path));
    const files = left.length === 0 ? '' : `, with ${left[0]}${left.length > 1 ? ` and ${left.length - 1} more` : ''}`;
    run.notify(`${folder.path} remains on ${name}${files} (${reasonOf(error)}); run murmur fetch to try again`);
  }
}

async function writeLogs(run: LaunchedRun): Promise<void> {
  const events = new LineFile(join(run.folder, 'events.jsonl'), () => {});
  const outputs = run.metrics.peers.map(({ index }) => new LineFile(outputFileOf(run, index), () => {}));
  const onLine = (line: string) => {
    const entry = entrySchema.safeParse(jsonIn(line)).data;
    if (entry?.type === 'output') outputs[entry.shard]?.append(entry.text.replace(/\n$/, ''));
    if (entry?.type === 'exit') {
      const { atMs, shard: index, code, signal } = entry;
      events.append(JSON.stringify({ atMs, peer: 'runner', type: 'peer-exited', index, code, signal }));
    }
    if (entry?.type !== 'event') return;
    const event = peerEventSchema.safeParse(entry.event).data;
    if (event !== undefined) events.append(JSON.stringify(withLocalModel(run, entry.shard, event)));
  };
  for (const { mirror } of run.hosts) new FileTail(mirror, onLine).poll();
  for (const log of [events, ...outputs]) {
    const error = await log.close();
    if (error !== null) run.notify(`warning: ${log.path} is incomplete (${error.code})`);
  }
}

/** A report names the model's path on its host. Here, it may name only a copy that has been fetched. */
function withLocalModel({ folder }: LaunchedRun, shard: number, event: PeerEvent): PeerEvent {
  if (event.type !== 'finished' || event.report.file === null) return event;
  const file = `${FILES.models}/${shard}.mur`;
  return { ...event, report: { ...event.report, file: existsSync(join(folder, file)) ? file : null } };
}
