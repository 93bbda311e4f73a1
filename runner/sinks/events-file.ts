import type { RunFolder } from '../local/run-folder.ts';
import type { EventSink, RunEvent } from './event-sink.ts';

/** `events.jsonl` in the run's folder. Events that find no room on the disk wait for it; what is missing in the end, the folder tells. */
export class EventsFile implements EventSink {
  readonly #folder: RunFolder;

  constructor(folder: RunFolder) {
    this.#folder = folder;
  }

  event(event: RunEvent): void {
    this.#folder.log(event);
    if (event.type === 'warning' && event.code === 'REPLICA_NOT_WRITTEN') this.#folder.lacks(event.message);
  }

  end(): Promise<void> {
    return this.#folder.close();
  }
}
