import { sum } from '../../runner/results/report/over-peers.ts';
import type { Operation, TraceEntry } from './trace.ts';

/** A backward pass takes about twice as long as the forward pass. */
const FORWARD_SHARE = 1 / 3;

/**
 * Returns the fraction of the step's time at which each entry of a backward pass happens. The pass advances in proportion
 * to the bytes that its hooks send, so that the last of DDP's buckets is ready when it ends.
 */
export function positionsInStep(entries: readonly TraceEntry[]): number[] {
  const calls = Map.groupBy(
    entries.filter((entry) => entry.type === 'operation').filter(({ hook }) => hook !== null),
    ({ hook }) => hook,
  );
  const bytesByHook = new Map([...calls].map(([hook, operations]) => [hook, 1 + sum(operations.map(bytesOf))]));
  const total = sum([...bytesByHook.values()]);
  let position = FORWARD_SHARE;
  return entries.map((entry) => {
    if (entry.type !== 'operation') return position;
    const share = entry.hook === null ? 1 : (bytesByHook.get(entry.hook) ?? 0) / total;
    bytesByHook.delete(entry.hook);
    position = Math.min(1, position + (1 - FORWARD_SHARE) * share);
    return position;
  });
}

function bytesOf(operation: Operation): number {
  return 'bytes' in operation ? operation.bytes : 'parts' in operation ? sum(operation.parts) : 0;
}
