import type { RunFolder } from '../../local/run-folder.ts';
import type { EventSink, RunEvent } from './event-sink.ts';

/**
 * Writes `events.jsonl` in the run's folder. If the disk is full, the folder buffers the events and reports any loss.
 */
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
