import { configError } from '../../src/support/errors.ts';
import type { LoopTensor } from './loop-tensors.ts';
import type { SidecarLink } from './sidecar-client.ts';
import type { TensorTransfer } from './tensor-transfer.ts';

/** How a loop tests the updates of untrusted peers on its own data. */
export interface LossProbeOptions<Batch> {
  /** Minibatches of this peer's data. They are read a few at a time, and from the beginning again when they run out. */
  readonly batches: Iterable<Batch>;
  /** Returns the loss of the current weights on a minibatch, without training. */
  loss(batch: Batch): number | Promise<number>;
}

/** Answers the requests of the peer's poisoning detector. */
export class ClientProbe {
  readonly #options: LossProbeOptions<unknown>;
  #iterator: Iterator<unknown> | null = null;

  constructor(options: LossProbeOptions<unknown>) {
    this.#options = options;
  }

  /** Overwrites the weights for each request, and restores them at the end. */
  async run(client: SidecarLink, transfer: TensorTransfer, weights: readonly LoopTensor[]): Promise<void> {
    let batches: unknown[] = [];
    for (let losses: number[] = []; ;) {
      const { next, batches: count } = await client.request({ op: 'probe', losses });
      if (next === null) break;
      if (next.draws) batches = Array.from({ length: count }, () => this.#draw());
      await transfer.download('probe', weights);
      losses = [];
      for (const batch of batches) losses.push(finiteLoss(await this.#options.loss(batch)));
    }
    await transfer.download('current', weights);
  }

  #draw(): unknown {
    const next = this.#iterator?.next();
    if (next?.done === false) return next.value;
    this.#iterator = this.#options.batches[Symbol.iterator]();
    const first = this.#iterator.next();
    if (!first.done) return first.value;
    const hint = 'pass an array, or another iterable that can be read more than once';
    throw configError('untrusted.batches', 'has no more batches', hint);
  }
}

/** JSON has no NaN, and weights that give one are as harmful as any. */
function finiteLoss(loss: number): number {
  return Number.isFinite(loss) ? loss : 1e30;
}
