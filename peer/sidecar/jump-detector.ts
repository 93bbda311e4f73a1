import type { Range } from '../../src/sum/delta.ts';
import { type TensorLayout, tensorSlices } from '../../src/sum/tensor-layout.ts';
import { sampleIndex } from '../replica/guards/step-size.ts';

/** Momentum and warm-up let steps grow, but not by this factor from one sync to the next. */
const JUMP_FACTOR = 10;
/** Scripts often load their best weights just before they finish, so a smaller change counts as a jump then. */
const LAST_JUMP_FACTOR = 3;
/** A change is compared with those of this many syncs. */
const RECENT_SYNCS = 16;
/** Entries of each tensor that are compared per chunk. */
const SAMPLES = 64;

/** The largest change of a sampled entry in one sync, and the number of steps that it took. */
interface Change {
  readonly largest: number;
  readonly steps: number;
}

/**
 * Finds *jumps*: changes of the weights that are far larger than the counted steps explain. They come from steps that
 * nobody counted, or from an edit such as `load_state_dict`. Unlike a step, a jump is averaged over the peers whatever
 * the optimizer, is not extrapolated, and must be published in full before the run ends.
 */
export class JumpDetector {
  readonly #layout: TensorLayout;
  /** The recent syncs in which a sampled entry has changed, and the current one. */
  #recent: Change[] = [];
  #current: Change = { largest: 0, steps: 1 };
  /** The number of syncs in which a sampled entry has changed, and their steps. */
  #changes = 0;
  #steps = 0;
  /** The tensors that the baseline covers. The partitions of a stream's first pass may miss some. */
  readonly #known = new Set<string>();
  /** The tensors uploaded so far. They become known when the current sync ends. */
  readonly #uploaded = new Set<string>();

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

  /** Returns the parts of a chunk that have jumped in `steps` steps. */
  jumpsIn(before: Float32Array, after: Float32Array, offset: number, steps: number, isLast: boolean): Range[] {
    // Steps partly cancel each other, so a few of them may move an entry as far as many do.
    const scaleOf = (change: Change) => (steps === 0 ? 1 / change.steps : Math.max(1, steps / change.steps));
    // If a sync covers more steps than all earlier ones, they may have grown in proportion during a warm-up.
    const warmUp = Math.max(1, steps / Math.max(1, this.#steps));
    const baseline = warmUp * Math.max(...this.#recent.map((change) => change.largest * scaleOf(change)));
    const jumps: Range[] = [];
    for (const { tensor, low, high } of tensorSlices(this.#layout, { low: offset, high: offset + after.length })) {
      let change = 0;
      for (let k = Math.min(SAMPLES, high - low) - 1; k >= 0; k--) {
        const at = low - offset + sampleIndex(k, high - low);
        change = Math.max(change, Math.abs(after[at]! - before[at]!));
      }
      this.#uploaded.add(tensor.name);
      // The steps of a tensor that is not in the baseline, such as a head, may be far larger than those of the others.
      const isComparable = this.hasBaseline && (isLast || this.#known.has(tensor.name));
      const isJump = isComparable && change > (isLast ? LAST_JUMP_FACTOR : JUMP_FACTOR) * baseline;
      if (isJump) jumps.push({ low, high });
      // Each jump doubles the baseline, so that steps that have become larger for good soon count as steps again.
      const largest = Math.max(this.#current.largest, isJump ? 2 * baseline : change);
      this.#current = { largest, steps: Math.max(1, steps) };
    }
    return jumps;
  }

  /** Concludes a sync. Returns true if it shows that the first change was a jump. */
  endSync(): boolean {
    for (const name of this.#uploaded) this.#known.add(name);
    const current = this.#current;
    this.#current = { largest: 0, steps: 1 };
    if (!(current.largest > 0)) return false;
    this.#steps += current.steps;
    const wasJump = ++this.#changes === 2 && this.#recent[0]!.largest > JUMP_FACTOR * current.largest;
    this.#recent = wasJump ? [current] : [...this.#recent, current].slice(-RECENT_SYNCS);
    return wasJump;
  }
}
