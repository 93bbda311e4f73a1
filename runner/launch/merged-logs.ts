/** Turns the journals of a launch into the logs that a local run would have. */

import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { PeerEvent } from '../../peer/events/events.ts';
import { peerEventSchema } from '../events/event-schema.ts';
import { FileTail } from '../local/file-tail.ts';
import { LineFile } from '../local/line-file.ts';
import { jsonIn } from '../results/logs/read-log.ts';
import { entrySchema, FILES } from './host/protocol.ts';
import { HOSTS_FOLDER, type Launch } from './launch.ts';

/** The events of the launches that a run has resumed. */
const EARLIER_EVENTS = join(HOSTS_FOLDER, 'earlier.jsonl');

export function outputFileOf({ folder }: Launch, shard: number): string {
  return join(folder, `output-${shard}.log`);
}

export async function writeLogs(run: Launch): Promise<void> {
  const outputs = run.metrics.peers.map(({ index }) => new LineFile(outputFileOf(run, index), () => {}));
  const events = writeEvents(run, join(run.folder, 'events.jsonl'), (shard, text) => outputs[shard]?.append(text));
  await close(run, [events, ...outputs]);
}

/** Gives a new launch the events of the one that it resumes, so that its report covers all of the run. */
export function inheritEvents(resumed: Launch, folder: string): Promise<void> {
  mkdirSync(join(folder, HOSTS_FOLDER), { recursive: true });
  return close(resumed, [writeEvents(resumed, join(folder, EARLIER_EVENTS), () => {})]);
}

/** Writes the events of a launch, after those of the launches before it. */
function writeEvents(run: Launch, file: string, onOutput: (shard: number, text: string) => void): LineFile {
  const events = new LineFile(file, () => {});
  const onLine = (line: string) => {
    const entry = entrySchema.safeParse(jsonIn(line)).data;
    if (entry?.type === 'output') onOutput(entry.shard, entry.text.replace(/\n$/, ''));
    if (entry?.type === 'exit') {
      const { atMs, shard: index, code, signal } = entry;
      events.append(JSON.stringify({ atMs, peer: 'runner', type: 'peer-exited', index, code, signal }));
    }
    if (entry?.type !== 'event') return;
    const event = peerEventSchema.safeParse(entry.event).data;
    if (event !== undefined) events.append(JSON.stringify(withLocalModel(run, entry.shard, event)));
  };
  new FileTail(join(run.folder, EARLIER_EVENTS), (line) => events.append(line)).poll();
  for (const mirror of run.mirrors) new FileTail(mirror, onLine).poll();
  return events;
}

async function close(run: Launch, logs: readonly LineFile[]): Promise<void> {
  for (const log of logs) {
    const error = await log.close();
    if (error !== null) run.notify(`warning: ${log.path} is incomplete (${error.code})`);
  }
}

/** A report names the model's path on its host. Here, it may name only a copy that has been fetched. */
function withLocalModel({ folder }: Launch, shard: number, event: PeerEvent): PeerEvent {
  if (event.type !== 'finished' || event.report.file === null) return event;
  const file = `${FILES.models}/${shard}.mur`;
  return { ...event, report: { ...event.report, file: existsSync(join(folder, file)) ? file : null } };
}
