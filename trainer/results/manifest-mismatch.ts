import type { Mismatch } from '../../runner/results/logs/one-run.ts';
import type { PeerProcessLog } from '../../runner/results/logs/peer-process-log.ts';
import { listeningOf } from '../../runner/results/logs/peer-process-log.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { formatCount } from '../../src/support/format.ts';
import { type Manifest, withValidationSplit } from '../manifest.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { acceptedDigests } from '../upgrade-manifest.ts';

/** Returns the test of whether a process can have trained the run of this manifest. */
export function manifestMismatch(manifest: Manifest, processes: readonly PeerProcessLog[]): Mismatch {
  // See `withStoredValidation`.
  const digests = [false, true].flatMap((hasSplit) => acceptedDigests(withValidationSplit(manifest, hasSplit)));
  const { size } = modelSpecOf(manifest.model.topology).layout;
  const hasDigest = (log: PeerProcessLog) => digests.includes(listeningOf(log)?.manifest ?? digests[0]!);
  // A run may resume with other limits, which change its digest. The checkpoint then vouches for the earlier processes.
  const resumedAtMs = new Map<PeerName, number>();
  for (const log of processes.filter(hasDigest)) {
    const restored = log.events.find(({ type }) => type === 'restored');
    if (restored) resumedAtMs.set(log.peer, restored.atMs);
  }
  return (log) => {
    const { peer, shard, events } = log;
    if (!hasDigest(log) && !(events[0]!.atMs < (resumedAtMs.get(peer) ?? 0))) return 'ran with a different manifest';
    const parameters = events.find((event) => event.type === 'ready')?.parameters ?? size;
    if (parameters !== size)
      return `ran with a different manifest (the model has ${formatCount(parameters)} parameters, not ${formatCount(size)})`;
    if (shard === null || shard < manifest.peers) return null;
    return `ran with a different manifest (shard ${shard}, but this run has only ${manifest.peers} shards)`;
  };
}
