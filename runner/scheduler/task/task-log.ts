import { join } from 'node:path';
import type { PeerEvent } from '../../../peer/events/events.ts';
import { systemClock } from '../../../src/system/system-clock.ts';
import { Journal } from '../../launch/host/journal.ts';
import type { Entry } from '../../launch/host/protocol.ts';
import { statsOf } from '../../local/file-stamps.ts';
import { LineFile } from '../../local/line-file.ts';
import { eventLine } from '../../results/sinks/peer-lines.ts';
import type { TaskJob } from './task-job.ts';

/** Writes a task's journal, and prints the same as text for `kubectl logs` and Slurm's output file. */
export class TaskLog {
  readonly #job: TaskJob;
  readonly #file: LineFile;
  readonly #journal: Journal;

  constructor(job: TaskJob, rank: number) {
    const path = join(job.journal, `${rank}.journal`);
    const bytes = statsOf(path)?.size ?? 0;
    this.#job = job;
    this.#file = new LineFile(path, () => {}, bytes);
    this.#journal = new Journal((line) => this.#file.append(line), systemClock, bytes);
    // An earlier task may have died in the middle of a line.
    this.#file.append('');
  }

  write(entry: Entry): void {
    const { program } = this.#job;
    this.#journal.write(entry);
    if (entry.type === 'output') process.stdout.write(entry.text);
    if (entry.type === 'notice') this.print(entry.text);
    if (entry.type === 'failure') this.print([entry.problem, entry.hint].filter(Boolean).join('; '));
    // A script prints its own progress.
    if (entry.type === 'event' && program.kind === 'trainer')
      process.stdout.write(`${eventLine(entry.event as PeerEvent, program.metric)}\n`);
  }

  print(text: string): void {
    process.stdout.write(`murmur: ${text}\n`);
  }

  /** Call often. */
  poll(): void {
    this.#journal.poll();
    this.#file.retry();
  }

  async close(): Promise<void> {
    const error = await this.#file.close();
    if (error !== null) this.print(`${this.#file.path} is incomplete (${error.code})`);
  }
}
