import { createHash } from 'node:crypto';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  type Checkpoint,
  decodeCheckpoint,
  encodeCheckpoint,
  maxCheckpointBytes,
} from '../../../peer/checkpoint/checkpoint-format.ts';
import { Replica } from '../../../peer/replica/replica.ts';
import { decodeRunnerState, encodeRunnerState, maxStateBytes } from '../../../peer/replica/runner-state.ts';
import { isFailure } from '../../../src/support/errors.ts';
import { failureOf } from '../../support/failures.ts';

const PARAMETERS = 6;
const context = { start: Int32Array.of(1, -2, 3, -4, 5, -6), hashSeed: 7, optimizerSize: PARAMETERS };

function replicaOf(): Replica {
  const replica = new Replica(context.start.slice(), { unit: 2 ** -24, origin: 'a/0000000000000001', hashSeed: 7 });
  replica.residual.set([0.5, -0.25, 0, 1e-9, 3, -4]);
  replica.publish({ positions: Uint32Array.of(1, 4), offset: 0, values: Int32Array.of(77, -88) });
  return replica;
}

const state = () => ({
  replica: replicaOf().state(),
  optimizer: Float32Array.of(1, 2, 3, 4, 5, 6),
  round: 12,
  drawn: 3_456,
  atMs: 1_790_000_000_000.5,
});
const checkpoint = (): Checkpoint & { manifestJson: string } => ({
  manifestJson: '{"name":"größe"}',
  manifest: createHash('sha256').update('manifest').digest('hex'),
  shard: 3,
  rounds: 12,
  samples: 4_000,
  samplesOfOthers: [
    ['b', 5_000],
    ['c', 0],
  ],
  replica: encodeRunnerState(state(), context.start),
});

describe('a checkpoint', () => {
  test('round-trips', () => {
    const bytes = encodeCheckpoint(checkpoint());
    expect(bytes.length).toBeLessThan(maxCheckpointBytes(PARAMETERS));
    const read = decodeCheckpoint(bytes, PARAMETERS);
    expect({ ...read, replica: [...read.replica] }).toEqual({
      ...checkpoint(),
      replica: [...checkpoint().replica],
    });
    const { replica, ...rest } = decodeRunnerState(read.replica, context);
    const { replica: written, ...writtenRest } = state();
    expect(rest).toEqual(writtenRest);
    expect(replica).toEqual(written);
  });

  test('is rejected if it is truncated or any bit is changed', async () => {
    const bytes = encodeCheckpoint(checkpoint());
    const place = fc.integer({ min: 0, max: 8 * bytes.length - 1 });
    fc.assert(
      fc.property(place, (bit) => {
        // `Buffer.slice` would share memory with the original.
        const damaged = Uint8Array.from(bytes);
        damaged[bit >> 3]! ^= 1 << (bit & 7);
        expect(refused(damaged)).toBe(true);
        expect(refused(bytes.slice(0, bit >> 3))).toBe(true);
      }),
    );
    const future = Buffer.from(bytes);
    future.write('MURMURC4', 'latin1');
    expect((await failureOf(() => decodeCheckpoint(future, PARAMETERS), 'MESSAGE_INVALID')).failure).toMatchObject({
      field: 'version',
    });
  });
});

describe('the state of a replica', () => {
  test('is rejected if it belongs to a different model', async () => {
    const bytes = encodeRunnerState(state(), context.start);
    expect(bytes.length).toBeLessThan(maxStateBytes(PARAMETERS));
    await failureOf(() => decodeRunnerState(bytes, { ...context, start: new Int32Array(7) }), 'MESSAGE_INVALID');
    await failureOf(() => decodeRunnerState(bytes, { ...context, start: new Int32Array(6) }), 'MESSAGE_INVALID');
    const ofAnother = { ...context, optimizerSize: 2 * PARAMETERS };
    expect((await failureOf(() => decodeRunnerState(bytes, ofAnother), 'MESSAGE_INVALID')).failure).toMatchObject({
      field: 'optimizer',
    });
  });

  test('is rejected if it contains non-finite numbers', async () => {
    const replica = replicaOf().state();
    replica.residual[3] = Number.NaN;
    const bytes = encodeRunnerState({ ...state(), replica }, context.start);
    expect((await failureOf(() => decodeRunnerState(bytes, context), 'MESSAGE_INVALID')).failure).toMatchObject({
      field: 'residual',
    });
  });

  test('is decoded or rejected with an error code, for arbitrary bytes', () => {
    const bytes = encodeRunnerState(state(), context.start);
    fc.assert(
      fc.property(fc.nat(bytes.length - 1), fc.nat(255), (at, value) => {
        const changed = bytes.slice();
        changed[at] = value;
        try {
          decodeRunnerState(changed, context);
        } catch (error) {
          if (!isFailure(error, 'MESSAGE_INVALID')) throw error;
        }
      }),
    );
  });
});

function refused(bytes: Uint8Array): boolean {
  try {
    decodeCheckpoint(bytes, PARAMETERS);
    return false;
  } catch (error) {
    return isFailure(error, 'MESSAGE_INVALID');
  }
}
