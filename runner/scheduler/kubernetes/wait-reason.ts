import type { Job } from 'kubernetes-types/batch/v1.js';
import type { Event, PersistentVolumeClaim, Pod } from 'kubernetes-types/core/v1.js';
import type { Kubectl } from './kubectl.ts';

export function isRunning({ status }: Pod): boolean {
  return status!.phase === 'Running';
}

/**
 * Returns why a Job's pods do not all run, as `Reason: message`. Returns null if they do, or if Kubernetes gives no reason.
 *
 * @param pods Those that have not ended.
 * @param claim The claim that has been created for the run, if any.
 */
export async function reasonToWait(
  kubectl: Kubectl,
  { metadata, spec, status }: Job,
  pods: readonly Pod[],
  claim: string | null,
): Promise<string | null> {
  if (spec!.suspend) return 'the Job is suspended';
  const pending = pods.find((pod) => !isRunning(pod));
  if (pending === undefined) {
    const isLacking = pods.length + (status!.succeeded ?? 0) < spec!.parallelism!;
    return isLacking ? latestObstacle(kubectl, 'Job', metadata!.name!) : null;
  }
  // A claim's events explain more than those of a pod that waits for it.
  const volume = claim === null ? null : await kubectl.json<PersistentVolumeClaim>(['get', 'pvc', claim]);
  const ofVolume =
    volume?.status?.phase === 'Pending' && (await latestObstacle(kubectl, 'PersistentVolumeClaim', claim!));
  if (ofVolume) return ofVolume;
  const { conditions = [], containerStatuses = [] } = pending.status!;
  const unscheduled = conditions.find(({ type, status }) => type === 'PodScheduled' && status === 'False');
  const cause = unscheduled ?? containerStatuses[0]?.state?.waiting;
  if (cause?.message) return `${cause.reason}: ${cause.message}`;
  return (await latestObstacle(kubectl, 'Pod', pending.metadata!.name!)) ?? cause?.reason ?? null;
}

async function latestObstacle(kubectl: Kubectl, kind: string, name: string): Promise<string | null> {
  const selector = `--field-selector=involvedObject.kind=${kind},involvedObject.name=${name}`;
  const events = await kubectl.list<Event>('events', selector, '--sort-by=.lastTimestamp');
  // Kubernetes does not count a claim without any storage class as a warning.
  const event = events.findLast(({ type, reason }) => type === 'Warning' || reason === 'FailedBinding');
  return event === undefined ? null : `${event.reason}: ${event.message}`;
}
