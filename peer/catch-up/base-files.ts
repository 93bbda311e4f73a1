import type { PeerName } from '../../src/sum/origin.ts';
import { VersionVector } from '../../src/sum/version-vector.ts';
import { isFailure, stateError } from '../../src/support/errors.ts';
import { runInSlices } from '../../src/support/sliced-task.ts';
import type { AccumulatorHost } from '../accumulator/accumulator-host.ts';
import type { SplitBase } from '../accumulator/vectors/split-base.ts';
import { invalidCheckpoint } from '../checkpoint/checkpoint.ts';
import type { CheckpointStore } from '../checkpoint/checkpoint-store.ts';
import type { EventReporter } from '../events/event-reporter.ts';
import { encodeBase, openBase } from './base-format.ts';

/** A peer keeps at most two bases. */
const NAMES = ['split-base-0', 'split-base-1'];
const CONSEQUENCE = 'so a long network split may lose training';

/** The base of a network split, and the peers of the other side. */
export interface KeptBase {
  readonly base: SplitBase;
  readonly lost: Set<PeerName>;
}

export interface BaseFilesComponents {
  readonly store: CheckpointStore | null;
  readonly accumulator: Pick<AccumulatorHost, 'restoreBase'>;
  readonly reporter: Pick<EventReporter, 'warnOfFailure'>;
  readonly pause: () => Promise<void>;
}

interface Slot {
  readonly file: CheckpointStore;
  /** Null if the file is missing or empty. */
  content: SplitBase | 'unknown' | null;
}

/** Keeps the bases of network splits next to the checkpoint. Each is written once. A failure only causes a warning. */
export class BaseFiles {
  readonly #components: BaseFilesComponents;
  readonly #slots: readonly Slot[];

  constructor(components: BaseFilesComponents) {
    this.#components = components;
    const files = NAMES.flatMap((name) => components.store?.sibling?.(name) ?? []);
    this.#slots = files.map((file) => ({ file, content: 'unknown' }));
  }

  /** Returns the bases that a checkpoint with this version vector has grown from, beginning with the oldest. */
  async load(checkpoint: VersionVector, parameters: number): Promise<KeptBase[]> {
    const { accumulator, pause } = this.#components;
    const kept: KeptBase[] = [];
    for (const slot of this.#slots) {
      await this.#warnIfFails(slot, `ignoring a copy of the weights, ${CONSEQUENCE}`, async () => {
        const file = await slot.file.load();
        if (!file?.length) return;
        const saved = await runInSlices(openBase(file, parameters), pause);
        if (!checkpoint.covers(new VersionVector(saved.vector)))
          throw invalidCheckpoint('vector', 'lacks updates that are in this file');
        slot.content = await accumulator.restoreBase(saved);
        kept.push({ base: slot.content, lost: new Set(saved.lost) });
      });
    }
    return kept.sort((a, b) => a.base.vector.total() - b.base.vector.total());
  }

  /** Writes those of the bases that are new, and empties the files of all others. */
  async save(kept: readonly KeptBase[]): Promise<void> {
    const unsaved = kept.filter(({ base }) => !this.#slots.some(({ content }) => content === base));
    for (const slot of this.#slots) {
      if (kept.some(({ base }) => base === slot.content)) continue;
      const next = unsaved.shift();
      if (next === undefined && slot.content === null) continue;
      slot.content = next?.base ?? null;
      await this.#warnIfFails(slot, `cannot save a copy of the weights, ${CONSEQUENCE}`, async () => {
        if (next !== undefined) await slot.file.save(this.#piecesOf(next));
        else if ((await slot.file.load())?.length) await slot.file.save(new Uint8Array());
      });
    }
  }

  async *#piecesOf({ base, lost }: KeptBase): AsyncGenerator<Uint8Array> {
    for (const piece of encodeBase({ ...base.content, lost: [...lost] })) {
      // A merge has begun to change the base. Without its hash, the file is never used.
      if (base.isRewound) return;
      yield piece;
      await this.#components.pause();
    }
  }

  async #warnIfFails({ file }: Slot, context: string, action: () => Promise<void>): Promise<void> {
    try {
      await action();
    } catch (error) {
      if (!isFailure(error)) throw error;
      const named = stateError(file.place, error.message, 'the next checkpoint removes its content');
      this.#components.reporter.warnOfFailure(error.code === 'STATE_UNUSABLE' ? error : named, context);
    }
  }
}
