import { stripVTControlCharacters } from 'node:util';
import pc from 'picocolors';
import { formatCount, formatScore, formatSeconds } from '../../../src/support/format.ts';
import { printable, writeStyled } from '../../../src/support/printable.ts';
import type { Clock } from '../../../src/system/clock.ts';
import type { EventSink, RunEvent } from '../../events/event-sink.ts';
import type { RunMetrics, RunOutline } from '../../events/run-metrics.ts';
import type { ProgressOutput } from '../../local/progress-output.ts';
import { spread } from '../summary/summary.ts';
import type { Workload } from '../workload.ts';
import { progressTable } from './progress-table.ts';

/** The refresh interval on a terminal. */
const REDRAW_EVERY_MS = 250;
/** The interval for a pipe or a file, long enough to keep the log readable. */
const PRINT_EVERY_MS = 5_000;
const DEFAULT_COLUMNS = 100;
/** The space between columns. */
const GAP = '  ';

export interface ShownRun {
  readonly workload: Workload;
  readonly metrics: RunMetrics;
  /** The run's clock. In a simulation it is virtual, and differs from the clock that schedules redraws. */
  readonly time: Clock;
}

/** Displays the progress of a run: one line per peer and one for the swarm. */
export class LiveView implements EventSink {
  readonly #output: ProgressOutput;
  readonly #clock: Clock;
  readonly #run: ShownRun;
  readonly #backends = new Set<string>();
  #drawnLines = 0;
  #cancel = () => {};

  constructor(output: ProgressOutput, clock: Clock, run: ShownRun) {
    this.#output = output;
    this.#clock = clock;
    this.#run = run;
  }

  event(event: RunEvent): void {
    if (event.type === 'run-started') this.start();
    if (event.type !== 'ready' || this.#backends.has(event.backend)) return;
    this.#backends.add(event.backend);
    this.print(`training on the ${event.backend} backend`);
  }

  start(): void {
    const { workload, metrics, time } = this.#run;
    writeStyled(
      this.#output,
      `${printable(workload.heading ?? '').replace(/^[^:]*/, (name) => (this.#output.isTTY ? pc.bold(name) : name))}\n`,
    );
    this.#drawnLines = 0;
    const draw = () => this.#draw(workload, metrics, metrics.clock.secondsAt(time.nowMs()));
    const everyMs = this.#output.isTTY ? REDRAW_EVERY_MS : PRINT_EVERY_MS;
    const tick = () => {
      draw();
      this.#cancel = this.#clock.after(everyMs, tick);
    };
    this.#cancel = this.#clock.after(everyMs, tick);
    this.#end = () => {
      this.#cancel();
      draw();
    };
  }

  /** Prints a permanent line in place of the table, which is then drawn again below it. */
  print(line: string): void {
    writeStyled(this.#output, `${this.#toTop()}${this.#output.isTTY ? '\x1b[J' : ''}${printable(line)}\n`);
    this.#drawnLines = 0;
  }

  /** Draws the final state and stops refreshing. */
  end(): void {
    this.#end();
    this.#end = () => {};
  }

  #end = () => {};

  #draw(workload: Workload, metrics: RunMetrics, seconds: number): void {
    if (!this.#output.isTTY) {
      const lines = progressLines(workload, metrics, seconds);
      this.#output.write(`${lines.map(stripVTControlCharacters).join('\n')}\n`);
      return;
    }
    // Some terminals report a width of 0.
    const columns = this.#output.columns || DEFAULT_COLUMNS;
    const lines = progressLines(workload, metrics, seconds, columns);
    const fitted = lines.map((line) => (stripVTControlCharacters(line).length < columns ? line : cut(line, columns)));
    // Clear to the end of the screen, because the previous table may have been taller.
    writeStyled(this.#output, `${this.#toTop()}${fitted.map((line) => `\x1b[2K${line}`).join('\n')}\n\x1b[J`);
    this.#drawnLines = lines.length;
  }

  #toTop(): string {
    return this.#drawnLines > 0 ? `\x1b[${this.#drawnLines}A` : '';
  }
}

function cut(line: string, columns: number): string {
  return stripVTControlCharacters(line).slice(0, columns - 1);
}

/** Formats the progress table, followed by a status line for the swarm that wraps at `columns`. */
export function progressLines(
  workload: Workload,
  metrics: RunMetrics,
  elapsedSeconds: number,
  columns = Number.POSITIVE_INFINITY,
): string[] {
  const { limits, target } = workload.outline;
  const reported = metrics.peers.reduce((sum, { report, progress }) => sum + ((report ?? progress)?.samples ?? 0), 0);
  // An evaluation may be more recent than the peers' progress.
  const samples = Math.max(reported, ...metrics.peers.map((peer) => peer.evaluations.points.at(-1)?.swarmSamples ?? 0));
  const swarm = [
    `${formatSeconds(elapsedSeconds)}`,
    `${formatCount(samples)}${limits ? ` of ${formatCount(limits.samples)}` : ''} ${workload.unit}`,
    ...(target ? scoreStatus(target, metrics) : []),
  ];
  const [heading, ...rows] = aligned(progressTable(workload, metrics, columns));
  return [pc.dim(heading!), ...rows, ...wrapped('swarm', swarm, columns)];
}

function scoreStatus({ metric, value }: NonNullable<RunOutline['target']>, { peers, converged }: RunMetrics): string[] {
  const score = `median ${formatScore(spread(peers.flatMap((peer) => peer[metric] ?? []))?.median ?? null, metric)}`;
  if (value === null) return [score];
  return [`${score}, target ${formatScore(value, metric)}`, converged ? pc.green('reached') : 'not yet'];
}

/** Pads each column to its widest cell. All columns but the last are right-aligned. */
function aligned(rows: readonly (readonly string[])[]): string[] {
  const widths = rows[0]!.map((_, column) => Math.max(...rows.map((cells) => cells[column]!.length)));
  return rows.map((cells) =>
    cells.map((cell, column) => (column < cells.length - 1 ? cell.padStart(widths[column]!) : cell)).join(GAP),
  );
}

/** Joins a label and its parts, wrapping between parts. */
function wrapped(label: string, parts: readonly string[], columns: number): string[] {
  const lines = [[pc.bold(label)]];
  for (const part of parts) {
    const line = [...lines.at(-1)!, part];
    if (stripVTControlCharacters(line.join(GAP)).length < columns) lines[lines.length - 1] = line;
    else lines.push([' '.repeat(label.length), part]);
  }
  return lines.map((line) => line.join(GAP));
}
