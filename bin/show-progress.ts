import { ProgressLine } from '../runner/local/progress-line.ts';
import { onProgress } from '../src/support/progress.ts';
import { isLogLevelHidden } from '../src/system/log-level.ts';
import { systemClock } from '../src/system/system-clock.ts';

const REFRESH_MS = 500;

/** From now on, shows long work on standard error. Call it before `guardOutput`, so that it sees styled writes too. */
export function showProgress(): void {
  // The command that has started this process shows its state.
  if (process.connected || isLogLevelHidden('info')) return;
  const { stdout, stderr } = process;
  const { isTTY, columns } = stderr;
  const line = new ProgressLine({ isTTY, columns, write: stderr.write.bind(stderr) }, systemClock);
  onProgress((progress) => line.update(progress));
  setInterval(() => line.refresh(), REFRESH_MS).unref();
  process.once('exit', () => line.erase());
  for (const stream of stdout.isTTY ? [stdout, stderr] : [stderr]) {
    const write = stream.write.bind(stream) as (chunk: unknown, ...rest: unknown[]) => boolean;
    stream.write = (chunk: unknown, ...rest: unknown[]) => {
      line.makeRoomFor(String(chunk));
      return write(chunk, ...rest);
    };
  }
}
