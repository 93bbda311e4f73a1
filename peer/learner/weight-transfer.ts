import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import { runAtOnce } from '../../src/support/sliced-task.ts';
import type { EntrySums } from '../accumulator/update-queue.ts';
import type { Collected } from '../accumulator/vectors/collect-entries.ts';
import type { ReplicaWeights } from '../accumulator/vectors/replica-weights.ts';
import type { PartitionSync } from '../sync/partition-sync.ts';
import type { Upload } from './learner-runner.ts';
import type { WeightChanges } from './weight-store.ts';

/** Scratch space for received entries, which the peers of a thread share. */
let scratch: EntrySums | undefined;
const SCRATCH_ENTRIES = 2 ** 17;

/** Moves weights between a sync and the messages to and from a learner. */
export class WeightTransfer {
  readonly #weights: ReplicaWeights;
  readonly #sync: PartitionSync;
  readonly #layout: TensorLayout;
  /** Whether the learner has yet to get the next weights of the last sync's range. */
  #isDownloadDue = true;

  constructor(sync: PartitionSync, weights: ReplicaWeights, layout: TensorLayout) {
    this.#sync = sync;
    this.#weights = weights;
    this.#layout = layout;
  }

  /** Adds the learner's change in the planned range to the residual. Throws TRAINING_DIVERGED. */
  upload({ values, scaling, mask, momentum }: Upload, steps: number): void {
    const sync = this.#sync;
    this.#isDownloadDue = true;
    for (const [tensor, rows] of momentum) sync.rule.setGradient(tensor, rows);
    runAtOnce(sync.upload(values, sync.next.partition?.low ?? 0, { steps, scaling }));
    // Earlier steps of the pruned entries are no longer worth their bits.
    if (mask !== null) this.#weights.accumulator.maskResidual(mask, sync.range.low);
  }

  /** Makes the next download replace all of the learner's weights, and so drop its steps. */
  revert(): void {
    this.#sync.planWholeModel();
    const values = this.#weights.readHandedOut(new Float32Array(this.#layout.size), 0);
    this.upload({ values, scaling: 'linear', mask: null, momentum: new Map() }, 0);
  }

  /** Returns the next weights of the last sync's range, unless the learner has them. */
  download(): WeightChanges['replaced'] {
    if (!this.#isDownloadDue) return null;
    this.#isDownloadDue = false;
    const { low, high } = this.#sync.range;
    const values = new Float32Array(high - low);
    runAtOnce(this.#sync.download({ low, high }, { values, isCorrection: false }));
    return { offset: low, values };
  }

  /** Returns the received entries that the learner lacks. Call it after `download`. */
  collect(): WeightChanges['added'] {
    scratch ??= { positions: new Uint32Array(SCRATCH_ENTRIES), values: new Float32Array(SCRATCH_ENTRIES) };
    const { tensors, size } = this.#layout;
    const { positions, values } = scratch;
    const added: EntrySums[] = [];
    for (let low: number | null = 0; low !== null;) {
      const { pieces, next }: Collected = runAtOnce(this.#weights.collect(scratch, [{ low, high: size }]));
      let k = 0;
      for (const { tensor, count } of pieces) {
        const { offset } = tensors[tensor]!;
        for (const end = k + count; k < end; k++) positions[k]! += offset;
      }
      if (k > 0) added.push({ positions: positions.slice(0, k), values: values.slice(0, k) });
      low = next;
    }
    return added;
  }
}
