import type { SyncPlan } from '../sidecar/syncing/loop-sync.ts';
import type { LoopData } from './loop-data.ts';
import type { LoopGradients } from './loop-gradients.ts';
import type { LoopProgress } from './loop-progress.ts';
import type { LoopTensor } from './loop-tensors.ts';
import type { Membership } from './membership.ts';
import type { SwarmParts } from './swarm-parts.ts';

export interface LoopSyncsComponents {
  readonly parts: SwarmParts;
  readonly membership: Membership;
  readonly progress: LoopProgress;
  readonly data: LoopData;
  readonly gradients: LoopGradients;
}

/** Syncs a loop's weights at the steps that the sidecar has planned. */
export class LoopSyncs {
  readonly #components: LoopSyncsComponents;
  #next: SyncPlan;
  #learningRate = 0;
  #hasReportedSharing = false;

  constructor(components: LoopSyncsComponents, first: SyncPlan) {
    this.#components = components;
    this.#next = first;
  }

  /** Call once a step has been counted. */
  async afterStep(learningRate: number | undefined): Promise<void> {
    const { parts, membership, progress } = this.#components;
    const steps = progress.unsyncedSteps;
    const isDue = steps >= this.#next.steps;
    const collects = this.#next.partition !== null && steps % this.#next.collectSteps === 0;
    if (steps > 1 && !isDue && !collects) return;
    await membership.syncing(async () => {
      const weights = await checkedWeights(parts);
      if (isDue) await this.#reportRate(learningRate ?? parts.learningRate());
      if (isDue) await parts.overwrites.around(weights, () => this.#sync(weights));
      else if (collects) await parts.transfer.collect(weights);
      if (parts.buffers?.isDue) await membership.saveBuffers();
    });
  }

  async #reportRate(learningRate: number): Promise<void> {
    if (!Number.isFinite(learningRate) || learningRate < 0 || learningRate === this.#learningRate) return;
    this.#learningRate = learningRate;
    await this.#components.parts.client.request({ op: 'rate', learningRate });
  }

  async #sync(weights: readonly LoopTensor[]): Promise<void> {
    const { parts, progress, data, gradients } = this.#components;
    const { client, transfer, optimizer, tfOptimizer, probe } = parts;
    const { partition } = this.#next;
    if (data.isShared && !this.#hasReportedSharing) {
      this.#hasReportedSharing = true;
      await client.request({ op: 'observe', observation: 'shared-data' });
    }
    const commit = async () => {
      const synced = {
        steps: progress.unsyncedSteps,
        optimizer: optimizer(),
        gradient: [],
        data: data.account.report(),
      };
      const response = await client.request({ op: 'sync', ...synced });
      this.#next = response.next;
      data.account.deal = response.deal;
      progress.afterSync(response);
      if (response.isUncorrected) this.#warnOfUncorrectedGradients();
      return response;
    };
    // The loop may have compiled its model anew.
    gradients.hook(tfOptimizer());
    if (partition !== null) return gradients.follow(await transfer.stream(weights, partition, commit), transfer);
    await transfer.upload('weights', weights);
    const response = await commit();
    await transfer.download('weights', weights);
    await gradients.follow(response, transfer);
    if (response.probes) await probe!.run(client, transfer, weights);
  }

  #warnOfUncorrectedGradients(): void {
    const { parts, membership } = this.#components;
    if (membership.warnings.has('GRADIENTS_UNCORRECTED')) return;
    membership.warnings.add('GRADIENTS_UNCORRECTED');
    const hint =
      parts.probe === null
        ? 'pass your tf.Optimizer as optimizer, or call swarm.correct(gradients) before each step'
        : 'mix the data, because untrusted peers have no control variates';
    parts.warn(`the data of the peers differs, which slows training; ${hint}`);
  }
}

/** Returns the trainable tensors. Throws CONFIG_INVALID if the loop has done something that a sync cannot carry. */
export async function checkedWeights({ model, weightNames, overwrites }: SwarmParts): Promise<LoopTensor[]> {
  model.refresh();
  await model.requireFrozen();
  const weights = model.named(weightNames);
  await overwrites.check(weights);
  return weights;
}
