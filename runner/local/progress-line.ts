import { stripVTControlCharacters } from 'node:util';
import { formatBytes, formatCount, formatQuantity, formatSeconds } from '../../src/support/format.ts';
import { printable } from '../../src/support/printable.ts';
import type { Progress } from '../../src/support/progress.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { ProgressOutput } from './progress-output.ts';

/** Work is shown once it has gone on for this long without any other output. */
const SILENCE_MS = 2_000;
const REDRAW_MS = 200;
/** In a log, the lines are a quarter of the elapsed time apart, within these bounds. */
const LOG_INTERVAL_MS = { min: 5_000, max: 60_000 };
/** Pieces of work count as one if they follow each other this closely. */
const GAP_MS = 1_000;
const ERASE_LINE = '\r\u001b[2K';

/** Shows counted work that takes long: as one line that is redrawn on a terminal, and as occasional lines in a log. */
export class ProgressLine {
  readonly #output: ProgressOutput;
  readonly #clock: Pick<Clock, 'nowMs'>;
  /** The start of each piece of work in progress. The first one encloses the others. */
  readonly #startsMs = new Map<Progress, number>();
  #lastEndMs = Number.NEGATIVE_INFINITY;
  #dueMs = 0;
  #isDrawn = false;
  #isLineOpen = false;

  constructor(output: ProgressOutput, clock: Pick<Clock, 'nowMs'>) {
    this.#output = output;
    this.#clock = clock;
  }

  /** Call whenever work starts, advances or ends. */
  update(progress: Progress): void {
    const nowMs = this.#clock.nowMs();
    if (progress.hasEnded) {
      this.#startsMs.delete(progress);
      this.#lastEndMs = nowMs;
      if (this.#startsMs.size === 0) this.erase();
      return;
    }
    if (this.#startsMs.size === 0 && nowMs - this.#lastEndMs > GAP_MS) this.#dueMs = nowMs + SILENCE_MS;
    if (!this.#startsMs.has(progress)) this.#startsMs.set(progress, nowMs);
    this.refresh();
  }

  /** Shows the work in progress if that is due. Call it regularly, because work that waits does not advance. */
  refresh(): void {
    const nowMs = this.#clock.nowMs();
    const [outermost] = this.#startsMs;
    if (outermost === undefined || nowMs < this.#dueMs || this.#isLineOpen) return;
    const [progress, startMs] = outermost;
    const line = printable(`murmur: ${progressText(progress, nowMs - startMs)}`);
    const { isTTY = false, columns } = this.#output;
    // A line that wraps could not be erased.
    const fitted = columns && line.length >= columns ? `${line.slice(0, columns - 2)}…` : line;
    this.#output.write(isTTY ? ERASE_LINE + fitted : `${line}\n`);
    this.#isDrawn = isTTY;
    const { min, max } = LOG_INTERVAL_MS;
    this.#dueMs = nowMs + (isTTY ? REDRAW_MS : Math.min(max, Math.max(min, (nowMs - startMs) / 4)));
  }

  /** Call before anything else is written to the same terminal or log. */
  makeRoomFor(text: string): void {
    this.erase();
    const shown = stripVTControlCharacters(text);
    if (shown !== '') this.#isLineOpen = !shown.endsWith('\n');
    this.#dueMs = Math.max(this.#dueMs, this.#clock.nowMs() + SILENCE_MS);
  }

  erase(): void {
    if (this.#isDrawn) this.#output.write(ERASE_LINE);
    this.#isDrawn = false;
  }
}

function progressText({ activity, unit, done, total }: Progress, elapsedMs: number): string {
  const [bare, withUnit] =
    unit === 'byte' ? [formatBytes, formatBytes] : [formatCount, (count: number) => formatQuantity(count, unit)];
  const amount = total === undefined ? withUnit(done) : `${bare(done)} of ${withUnit(total)}`;
  const leftMs = total === undefined || done === 0 ? 0 : (elapsedMs * (total - done)) / done;
  const left = leftMs > 0 ? `, about ${formatSeconds(leftMs / 1000)} left` : '';
  return `${activity}: ${amount} [${formatSeconds(elapsedMs / 1000)}${left}]`;
}
