import { configError, type MurmurError } from '../../src/support/errors.ts';
import type { Responses } from '../process/messages.ts';
import { failProcess } from './exit-status.ts';
import { register, unregister } from './live-swarms.ts';
import type { LoopProgress } from './loop-progress.ts';
import type { SwarmParts } from './swarm-parts.ts';

/** The Python clients say the same. */
const UNFINISHED = {
  problem: "the script ended without swarm.finish(), so any model that it has saved is this peer's own replica",
  hint: 'call swarm.finish() before the last save, or swarm.leave() if the replica is enough',
};

/** Lets a loop use its peer until it leaves, which it does on request, after any error, or when the script ends. */
export class Membership {
  /** The codes of the warnings that the sidecar leaves to its client. */
  readonly warnings = new Set<string>();
  /** Null until the peer has finished. */
  result: Responses['finish'] | null = null;
  readonly #parts: SwarmParts;
  readonly #onLeave: () => void;
  #isSyncing = false;
  #closed: Promise<void> | null = null;
  #departure: string | null = null;

  constructor(
    parts: SwarmParts,
    { state, peers, step }: Responses['join'],
    progress: LoopProgress,
    onLeave: () => void,
  ) {
    this.#parts = parts;
    this.#onLeave = onLeave;
    register(this, {
      resources: parts.resources,
      leaveBecause: (reason) => this.leaveBecause(reason),
      saveAndLeave: state === null || parts.isSimulated ? null : (reason) => this.saveAndLeave(reason),
      beforeExit: parts.isScript && peers > 1 ? () => this.#requireEnding(progress.steps > step) : null,
    });
  }

  get hasLeft(): boolean {
    return this.#closed !== null;
  }

  /** Throws SAVE_FAILED if the last checkpoint cannot be written. */
  async saveAndLeave(reason: string): Promise<void> {
    this.#departure ??= reason;
    const unsaved = this.#closed === null && !this.#isSyncing ? await this.saveBuffers() : null;
    await this.leaveBecause(reason);
    const failure = this.#parts.client.saveFailure ?? unsaved;
    if (failure && this.result === null) throw failure;
  }

  leaveBecause(reason: string): Promise<void> {
    this.#departure ??= reason;
    this.#onLeave();
    this.#closed ??= this.#parts.client.close(reason).finally(() => {
      this.#parts.transfer.close();
      unregister(this);
    });
    return this.#closed;
  }

  /** Warns of a failure and returns it, because the next write may succeed, and the loop still has its model. */
  async saveBuffers(): Promise<MurmurError | null> {
    const failure = (await this.#parts.buffers?.save()) ?? null;
    if (failure !== null) {
      this.warnings.add('STATE_UNUSABLE');
      this.#parts.warn(failure.message);
    }
    return failure;
  }

  /** Throws CONFIG_INVALID if the peer has left. */
  open(): SwarmParts {
    if (this.#closed === null) return this.#parts;
    throw configError(
      'swarm',
      `this peer has left the swarm because ${this.#departure}`,
      'call joinSwarm again to continue training',
    );
  }

  /** Runs a transfer of the weights. Two at once would share the transfer buffer, and mix up their chunks. */
  syncing<T>(action: () => Promise<T>): Promise<T> {
    return this.leavingOnError(async () => {
      if (this.#isSyncing) throw configError('swarm', 'the previous sync has not ended', 'await each call of step()');
      this.#isSyncing = true;
      const result = await action();
      this.#isSyncing = false;
      return result;
    });
  }

  async leavingOnError<T>(action: () => Promise<T>): Promise<T> {
    try {
      return await action();
    } catch (error) {
      await this.leaveBecause(`of an error (${error instanceof Error ? error.message : error})`);
      throw error;
    }
  }

  #requireEnding(hasTrained: boolean): void {
    if (this.#departure !== null) return;
    const { problem, hint } = UNFINISHED;
    if (hasTrained) failProcess(configError('join', problem, hint));
    else this.#parts.warn(`${problem}; ${hint}`);
  }
}
