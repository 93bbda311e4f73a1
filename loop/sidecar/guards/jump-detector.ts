import { sampleIndex } from '../../../peer/accumulator/guards/step-size.ts';
import type { ChunkChange } from '../../../peer/accumulator/vectors/chunk-change.ts';
import type { Range } from '../../../src/sum/delta.ts';
import { type TensorLayout, tensorSlices } from '../../../src/sum/tensor-layout.ts';

/** Momentum and warm-up let steps grow, but not by this factor from one sync to the next. */
const JUMP_FACTOR = 10;
/** Scripts often load their best weights just before they finish, so a smaller change counts as a jump then. */
const LAST_JUMP_FACTOR = 3;
/** A change is compared with those of this many syncs. */
const RECENT_SYNCS = 16;
/** Entries of each tensor that are compared per chunk. */
const SAMPLES = 64;

/** The largest change of a sampled entry in one sync, in all and per step. The partitions of a pass may differ in their steps. */
interface Change {
  readonly largest: number;
  readonly perStep: number;
}

const NO_CHANGE: Change = { largest: 0, perStep: 0 };

/**
 * Finds *jumps*: changes of the weights that are far larger than the counted steps explain. They come from steps that
 * nobody counted, or from an edit such as `load_state_dict`. Unlike a step, a jump is averaged over the peers in all
 * directions, does not decay, and must be published in full before the run ends.
 */
export class JumpDetector {
  readonly #layout: TensorLayout;
  /** The recent syncs in which a sampled entry has changed, and the current one. */
  #recent: Change[] = [];
  #current = NO_CHANGE;
  /** The number of syncs in which a sampled entry has changed. */
  #changes = 0;
  /** The tensors that the baseline covers, each with its steps in those syncs. A stream's first pass may miss some. */
  readonly #known = new Map<string, number>();
  /** The tensors uploaded in the current sync, with their steps. They become known when it ends. */
  readonly #uploaded = new Map<string, number>();
  /** For each tensor, the most steps in which a part of it has changed without a jump. */
  readonly #longest = new Map<string, number>();
  #isLast = false;

  constructor(layout: TensorLayout) {
    this.#layout = layout;
  }

  /** Whether a step has been seen, so that `jumpsIn` has something to compare with. */
  get hasBaseline(): boolean {
    return this.#changes > 0;
  }

  /** Whether the first change is known to have been a step or a jump. That takes a second change to compare it with. */
  get hasClassifiedFirst(): boolean {
    return this.#changes > 1;
  }

  /** Announces the last upload. A streamed run ends within a pass, whose partitions may be its only long changes. */
  beginLast(): void {
    this.#isLast = true;
    if (!this.hasBaseline) this.endSync();
    else this.#recent.push(this.#current);
    // The last steps are later than those, and so may be further into a warm-up.
    for (const [name, steps] of this.#longest) this.#known.set(name, Math.max(this.#known.get(name) ?? 0, steps / 2));
  }

  /** Scales the recent changes by the factor by which the learning rate has grown. */
  expectGrowth(factor: number): void {
    const scaled = ({ largest, perStep }: Change) => ({ largest: factor * largest, perStep: factor * perStep });
    this.#recent = this.#recent.map(scaled);
    this.#current = scaled(this.#current);
  }

  /** Returns the parts of a chunk that have jumped in `steps` steps. */
  jumpsIn(chunk: ChunkChange, steps: number): Range[] {
    const { offset, length } = chunk;
    const isLast = this.#isLast;
    // Steps partly cancel each other, so a few of them may move an entry as far as many do.
    const scaled = ({ largest, perStep }: Change) => (steps === 0 ? perStep : Math.max(largest, steps * perStep));
    const recent = Math.max(...this.#recent.map(scaled));
    const counted = Math.max(1, steps);
    const jumps: Range[] = [];
    for (const { tensor, low, high } of tensorSlices(this.#layout, { low: offset, high: offset + length })) {
      let change = 0;
      for (let k = Math.min(SAMPLES, high - low) - 1; k >= 0; k--)
        change = Math.max(change, Math.abs(chunk.at(low - offset + sampleIndex(k, high - low))));
      this.#uploaded.set(tensor.name, Math.min(counted, this.#uploaded.get(tensor.name) ?? counted));
      // If a sync covers more of a tensor's steps than all earlier ones, they may have grown in proportion during a warm-up.
      const baseline = recent * Math.max(1, steps / (this.#known.get(tensor.name) || 1));
      // The steps of a tensor that is not in the baseline, such as a head, may be far larger than those of the others.
      const isComparable = this.hasBaseline && (isLast || this.#known.has(tensor.name));
      const isJump = isComparable && change > (isLast ? LAST_JUMP_FACTOR : JUMP_FACTOR) * baseline;
      if (isJump) jumps.push({ low, high });
      else if (change > 0) this.#longest.set(tensor.name, Math.max(steps, this.#longest.get(tensor.name) ?? 0));
      // Each jump doubles the baseline, so that steps that have become larger for good soon count as steps again.
      const size = isJump ? 2 * baseline : change;
      const { largest, perStep } = this.#current;
      this.#current = { largest: Math.max(largest, size), perStep: Math.max(perStep, size / counted) };
    }
    return jumps;
  }

  /** Concludes a sync. Returns true if it shows that the first change was a jump. */
  endSync(): boolean {
    const current = this.#current;
    const hasChanged = current.largest > 0;
    for (const [name, steps] of this.#uploaded)
      this.#known.set(name, (this.#known.get(name) ?? 0) + (hasChanged ? steps : 0));
    this.#uploaded.clear();
    this.#current = NO_CHANGE;
    if (!hasChanged) return false;
    const wasJump = ++this.#changes === 2 && this.#recent[0]!.largest > JUMP_FACTOR * current.largest;
    this.#recent = wasJump ? [current] : [...this.#recent, current].slice(-RECENT_SYNCS);
    return wasJump;
  }
}
