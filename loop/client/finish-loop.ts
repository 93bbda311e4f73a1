import { MurmurError } from '../../src/support/errors.ts';
import type { LoopSummary } from '../process/messages.ts';
import { failProcess } from './exit-status.ts';
import type { LoopData } from './loop-data.ts';
import { describeTensor } from './loop-model.ts';
import type { LoopProgress } from './loop-progress.ts';
import { checkedWeights } from './loop-syncs.ts';
import type { Membership } from './membership.ts';

/** Hands in a loop's last weights, replaces them with the final ones, and leaves. See `Swarm.finish`. */
export async function finishLoop(
  membership: Membership,
  progress: LoopProgress,
  data: LoopData,
  timeout: number | undefined,
): Promise<LoopSummary> {
  const parts = membership.open();
  const { client, transfer, model } = parts;
  const weights = await checkedWeights(parts);
  const tensors = await Promise.all(model.untrained.map(describeTensor));
  const offer = await client.request({
    op: 'end',
    steps: progress.unsyncedSteps,
    data: data.account.report(),
    hasFixedShare: data.account.hasFixedShare,
    tensors,
    changed: await model.changed(),
  });
  await transfer.upload('weights', weights);
  await transfer.download('best', model.named(offer.best));
  await transfer.upload('buffers', model.named(offer.buffers));
  const result = await client.request({
    op: 'finish',
    timeout: Number.isFinite(timeout) ? timeout! : null,
    sharesData: data.isShared,
  });
  if (result.hasShared) await transfer.download('shared', weights);
  await transfer.download('buffers', model.named(result.buffers));
  const unsaved = await membership.saveBuffers();
  membership.result = result;
  await membership.leaveBecause('the run has finished');
  // An error would keep the script from saving its model.
  const failure = client.saveFailure ?? unsaved;
  if (failure && !parts.isSimulated) failProcess(failure);
  if (result.incomplete !== null) throw new MurmurError(result.incomplete.failure, result.incomplete.message);
  return { ...result.summary, warnings: [...membership.warnings, ...result.summary.warnings] };
}
