import { type CheckpointHead, readFloats } from '../../peer/checkpoint/checkpoint.ts';
import { encodeCheckpoint, openCheckpoint, verifyCheckpoint } from '../../peer/checkpoint/checkpoint-format.ts';
import { encodeBlockSnapshot, type SnapshotContext } from '../../protocols/snapshot/block-snapshot.ts';
import type { SumSnapshot } from '../../src/sum/replicated-sum.ts';
import { runAtOnce } from '../../src/support/sliced-task.ts';
import { joinPieces, type ReadableBytes } from '../../src/support/spool.ts';

export const checkpointHead: CheckpointHead = {
  run: { kind: 'manifest', digest: 'ab'.repeat(32), json: '{"name":"größe"}' },
  shard: 3,
  rounds: 12,
  samples: 4_000,
  samplesOfOthers: [
    ['b', 5_000],
    ['c', 0],
  ],
};

/** Encodes a checkpoint of a shared sum. Its residual and its optimizer state are 0.25 everywhere by default. */
export function checkpointOf(
  sum: SumSnapshot,
  start: Int32Array,
  head = checkpointHead,
  residual = new Float32Array(start.length).fill(0.25),
): Uint8Array {
  const optimizer = [new Float32Array(start.length).fill(0.25)];
  const progress = { round: 9, drawn: 70, atMs: 1_790_000_000_000.5 };
  const snapshot = encodeBlockSnapshot(sum, start);
  return joinPieces(encodeCheckpoint(head, { progress, residual, optimizer, snapshot, abandoned: [], returned: [] }));
}

/** Verifies a checkpoint and reads all of it, as a peer that resumes does. */
export function readCheckpoint(file: Uint8Array, context: SnapshotContext, optimizerSize = context.parameters) {
  runAtOnce(verifyCheckpoint(file));
  const checkpoint = openCheckpoint(file, context.parameters);
  const reader = checkpoint.openSum(context);
  const values = new Int32Array(context.parameters);
  for (const block of reader.blocks()) values.set(block.values, block.offset);
  const residual = new Float32Array(context.parameters);
  const optimizer = new Float32Array(optimizerSize);
  runAtOnce(readFloats('residual', checkpoint.residual, [residual]));
  runAtOnce(readFloats('optimizer', checkpoint.optimizer, [optimizer]));
  return {
    head: checkpoint.head,
    progress: checkpoint.progress,
    sum: { ...reader.origins, values },
    residual,
    optimizer,
  };
}

/** Returns the residual and the optimizer state in a checkpoint. */
export function savedStateOf(checkpoint: Uint8Array) {
  const { residual, optimizer } = openCheckpoint(checkpoint, 0);
  const floatsOf = (bytes: ReadableBytes) => new Float32Array(bytes.subarray(0, bytes.length).slice().buffer);
  return { residual: floatsOf(residual), optimizer: floatsOf(optimizer) };
}
