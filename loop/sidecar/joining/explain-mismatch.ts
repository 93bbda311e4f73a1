import type { NetworkAndClock } from '../../../protocols/network.ts';
import { fetchDescription } from '../../../protocols/tensors/tensor-fetch.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import type { TensorLayout } from '../../../src/sum/tensor-layout.ts';
import { configError, isFailure, MurmurError } from '../../../src/support/errors.ts';
import { firstDifference } from '../model-layout.ts';
import { describeRun } from '../storage/run-record.ts';

/** Explains a failed handshake by the run's name or by the first tensor that differs. Returns null if neither does. */
export async function explainMismatch(
  components: NetworkAndClock,
  peer: PeerName,
  ours: { readonly name: string | null; readonly layout: TensorLayout },
): Promise<MurmurError | null> {
  const theirs = await fetchDescription(components, peer).catch((error) => {
    if (isFailure(error)) return null;
    throw error;
  });
  if (theirs?.launch !== undefined && theirs.launch.name !== ours.name) {
    const problem = `this peer belongs to ${describeRun(ours.name)}, but peer ${peer} to ${describeRun(theirs.launch.name)}`;
    const hint = 'pass the same name to all peers of a run, and give each run its own address';
    return configError('name', problem, hint);
  }
  const difference = theirs && firstDifference(ours.layout.tensors, theirs.regions.start.tensors, `peer ${peer}`);
  const hint = 'build the same model on every peer, and freeze the same layers';
  return difference && new MurmurError({ code: 'TENSORS_DIFFER', peer, ...difference, hint });
}
