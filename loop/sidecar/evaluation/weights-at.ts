import type { Accumulator } from '../../../peer/accumulator/vectors/accumulator.ts';
import { CHUNK_VALUES, type ReplicaWeights } from '../../../peer/accumulator/vectors/replica-weights.ts';
import { decodeFrame, decodeUpdate } from '../../../protocols/updates/frame.ts';
import type { TensorLayout } from '../../../src/sum/tensor-layout.ts';
import type { LogEntry, UpdateLog } from '../../../src/sum/update-log.ts';
import type { VersionVector } from '../../../src/sum/version-vector.ts';
import { asBytes } from '../../../src/support/bytes.ts';
import type { SlicedTask } from '../../../src/support/sliced-task.ts';
import type { Spool } from '../../../src/support/spool.ts';

export interface WeightSource {
  readonly accumulator: Accumulator;
  readonly weights: ReplicaWeights;
  readonly log: UpdateLog;
  readonly layout: TensorLayout;
}

/**
 * Writes the shared weights as they were at a version vector, and returns true. If it lacks an update that this takes, it
 * writes the current ones. Nothing else may use the shared sum meanwhile.
 */
export function* writeWeightsAt(source: WeightSource, vector: VersionVector, into: Spool): SlicedTask<boolean> {
  const { accumulator, weights, layout } = source;
  const later = updatesAfter(source, vector);
  const add = ({ bytes }: LogEntry, sign: number) => {
    const { positions, offset, values } = decodeUpdate(
      decodeFrame(bytes, { layout, nowMs: 0 }),
      layout,
      accumulator.unit,
    );
    accumulator.sum.shift({ positions, offset, values: values.map((value) => sign * value) });
  };
  for (const update of later ?? []) add(update, -1);
  try {
    for (let offset = 0; offset < layout.size; offset += CHUNK_VALUES) {
      const chunk = weights.shared(offset, Math.min(CHUNK_VALUES, layout.size - offset));
      into.set(asBytes(chunk), chunk.BYTES_PER_ELEMENT * offset);
      yield;
    }
  } finally {
    for (const update of later ?? []) add(update, 1);
  }
  return later !== null;
}

function updatesAfter({ accumulator, log }: WeightSource, vector: VersionVector): LogEntry[] | null {
  if (!accumulator.sum.vector.covers(vector)) return null;
  const updates: LogEntry[] = [];
  for (const [origin, applied] of accumulator.sum.vector.entries()) {
    for (let from = vector.get(origin); from < applied; from = updates.at(-1)!.to) {
      const update = log.entryFrom(origin, from);
      if (update === null) return null;
      updates.push(update);
    }
  }
  return updates;
}
