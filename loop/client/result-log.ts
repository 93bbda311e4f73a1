import { AppendedLog } from '../../runner/results/sinks/appended-log.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import type { Responses } from '../process/messages.ts';

/** Records the scores or the size of a final model, which a script knows only after its sidecar has exited. */
export function appendResult(
  place: Responses['finish']['results'],
  values: Readonly<Record<string, number>>,
  fileBytes: number | null,
): void {
  if (place === null) return;
  const log = new AppendedLog(place.file);
  log.event({ atMs: systemClock.nowMs(), peer: place.peer, type: 'result', values, fileBytes });
  log.end();
}
