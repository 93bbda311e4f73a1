import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { maxCheckpointBytes } from '../../../peer/checkpoint/checkpoint.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { checkpointHead, checkpointOf, readCheckpoint } from '../../support/checkpoints.ts';
import { description } from '../../support/descriptions.ts';
import { failureOf } from '../../support/failures.ts';
import { snapshotHashSeed as hashSeed, randomReplica } from '../../support/snapshots.ts';

const parameters = 6;
const { start, snapshot } = randomReplica(seededRandom('checkpoint'), { size: parameters, origins: 2, updates: 3 });
const context = { parameters, start, hashSeed };
const residual = Float32Array.of(0.5, -0.25, 0, 1e-9, 3, -4);
const bytes = checkpointOf(snapshot, start, checkpointHead, residual);

const fieldAtFault = async (read: () => unknown) =>
  ((await failureOf(read, 'MESSAGE_INVALID')).failure as { field: string }).field;

test('a checkpoint round-trips', () => {
  expect(bytes.length).toBeLessThan(maxCheckpointBytes(parameters));
  expect(readCheckpoint(bytes, context)).toEqual({
    head: checkpointHead,
    progress: { round: 9, drawn: 70, atMs: 1_790_000_000_000.5 },
    sum: snapshot,
    residual,
    optimizer: new Float32Array(parameters).fill(0.25),
  });
  const ofLoop = { ...checkpointHead, run: { kind: 'loop', description } } as const;
  expect(readCheckpoint(checkpointOf(snapshot, start, ofLoop), context).head).toEqual(ofLoop);
});

test('a checkpoint is rejected if it is truncated or any bit is changed', async () => {
  await fc.assert(
    fc.property(fc.nat(8 * bytes.length - 1), async (bit) => {
      await fieldAtFault(() => readCheckpoint(bytes.with(bit >> 3, bytes[bit >> 3]! ^ (1 << (bit & 7))), context));
      await fieldAtFault(() => readCheckpoint(bytes.slice(0, bit >> 3), context));
    }),
  );
  expect(await fieldAtFault(() => readCheckpoint(bytes.with(7, 0x37), context))).toBe('version');
});

test('a checkpoint is rejected if it belongs to a different model', async () => {
  expect(await fieldAtFault(() => readCheckpoint(bytes, { ...context, parameters: 7 }))).toBe('parameters');
  expect(await fieldAtFault(() => readCheckpoint(bytes, { ...context, start: new Int32Array(6) }))).toBe('start');
  expect(await fieldAtFault(() => readCheckpoint(bytes, context, 2 * parameters))).toBe('optimizer');
});

test('a checkpoint is rejected if it contains non-finite numbers', async () => {
  const diverged = checkpointOf(snapshot, start, checkpointHead, residual.with(3, Number.NaN));
  expect(await fieldAtFault(() => readCheckpoint(diverged, context))).toBe('residual');
});
