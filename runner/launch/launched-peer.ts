import type { PeerEvent } from '../../peer/events/events.ts';
import type { Entry } from './host/protocol.ts';

/** A restart after which the swarm had trained on fewer samples than before. */
export interface Setback {
  readonly before: number;
  readonly after: number;
  readonly hasCheckpoint: boolean;
}

/** What the journal shows about the latest process of one shard. `RunMetrics` has the totals of all its processes. */
export class LaunchedPeer {
  phase: 'starting' | 'training' | 'finishing' | 'exited' = 'starting';
  /** Whether a signal has ended its training. */
  wasInterrupted = false;
  isListening = false;
  /** Whether it has reported that it cannot find all other peers, and has found none since. */
  lacksMembers = false;
  /** The most recent count of the swarm's samples, which may be from an earlier process or launch. */
  swarmSamples = 0;
  #hasCheckpoint = false;
  #hasProgressed = false;

  /** Call when its agent or its process starts. */
  start(): void {
    this.phase = 'starting';
    this.isListening = false;
    this.lacksMembers = false;
  }

  exit({ wasInterrupted = false }: Extract<Entry, { type: 'exit' }>, hasCrashed: boolean): void {
    this.phase = 'exited';
    this.wasInterrupted = !hasCrashed && (this.wasInterrupted || wasInterrupted);
  }

  /** Returns the setback that an event reveals, if any. */
  record(event: PeerEvent): Setback | null {
    switch (event.type) {
      case 'listening':
        this.start();
        this.isListening = true;
        this.wasInterrupted = false;
        this.#hasCheckpoint = false;
        this.#hasProgressed = false;
        break;
      case 'restored':
        this.#hasCheckpoint = true;
        break;
      case 'waiting':
        this.lacksMembers = event.members < event.planned;
        break;
      case 'member':
        this.lacksMembers = false;
        break;
      case 'started':
        this.phase = 'training';
        break;
      case 'finishing':
        this.phase = 'finishing';
        this.wasInterrupted = event.reason === 'asked';
        break;
      case 'warning':
        if (event.code === 'TARGET_LOST') this.phase = 'training';
        break;
      case 'progress':
        return this.#progress(event.progress.swarmSamples);
    }
    return null;
  }

  #progress(after: number): Setback | null {
    const before = this.swarmSamples;
    const isFirst = !this.#hasProgressed;
    this.#hasProgressed = true;
    this.swarmSamples = after;
    return isFirst && after < before ? { before, after, hasCheckpoint: this.#hasCheckpoint } : null;
  }
}
