import { expect, test } from 'vitest';
import { describeFailure, type Failure, isFailure, MurmurError } from '../../../src/support/errors.ts';

/** One failure per code, with distinct texts. The type ensures that no code is missing. */
const failures: { [C in Failure['code']]: Extract<Failure, { code: C }> } = {
  CONFIG_INVALID: { code: 'CONFIG_INVALID', field: 'one', problem: 'two', hint: 'three' },
  DATA_MISSING: { code: 'DATA_MISSING', field: 'one', path: 'two', hint: 'three' },
  DATA_CORRUPT: { code: 'DATA_CORRUPT', file: 'one', field: 'two', problem: 'three', hint: 'four' },
  FILE_INVALID: { code: 'FILE_INVALID', file: 'one', field: 'two', problem: 'three', hint: 'four' },
  STATE_UNUSABLE: { code: 'STATE_UNUSABLE', path: 'one', problem: 'two', hint: 'three' },
  SAVE_FAILED: { code: 'SAVE_FAILED', path: 'one', problem: 'two', hint: 'three' },
  DEVICE_FAILED: { code: 'DEVICE_FAILED', backend: 'one', problem: 'two', hint: 'three' },
  BACKEND_UNAVAILABLE: { code: 'BACKEND_UNAVAILABLE', backend: 'one', problem: 'two', hint: 'three' },
  ADDRESS_UNAVAILABLE: { code: 'ADDRESS_UNAVAILABLE', address: 'one', problem: 'two', hint: 'three' },
  JOIN_FAILED: { code: 'JOIN_FAILED', address: 'one', problem: 'two', hint: 'three' },
  MANIFEST_MISMATCH: { code: 'MANIFEST_MISMATCH', peer: 'one', sections: ['two', 'three'], hint: 'four' },
  TENSORS_DIFFER: { code: 'TENSORS_DIFFER', peer: 'one', tensor: 'two', problem: 'of one', hint: 'four' },
  MESSAGE_INVALID: { code: 'MESSAGE_INVALID', message: 'one', field: 'two', problem: 'three' },
  STREAM_CLOSED: { code: 'STREAM_CLOSED', peer: 'one', problem: 'two' },
  TIMED_OUT: { code: 'TIMED_OUT', waitedFor: 'one', timeoutMs: 17, hint: 'three' },
  PEER_FAILED: { code: 'PEER_FAILED', peer: 'one', problem: 'two', hint: 'three' },
  SWARM_INCOMPLETE: { code: 'SWARM_INCOMPLETE', problem: 'one', hint: 'two' },
  TRAINING_DIVERGED: { code: 'TRAINING_DIVERGED', field: 'one', problem: 'two', hint: 'three' },
  REPLICA_DRIFTED: { code: 'REPLICA_DRIFTED', origin: 'one', sequence: 17, problem: 'three' },
};

test.each(Object.values(failures))('$code is formatted as one line that includes every field', (failure) => {
  const line = describeFailure(failure);
  const { code: _code, ...fields } = failure;
  for (const value of Object.values(fields).flat()) expect(line).toContain(String(value));
  expect(line).not.toContain('\n');
});

test.each(Object.values(failures))('$code keeps its fields as plain data', (failure) => {
  const error = new MurmurError(structuredClone(failure));
  expect(error.failure).toEqual(failure);
  expect([error.name, error.code, error.message]).toEqual(['MurmurError', failure.code, describeFailure(failure)]);
  expect([isFailure(error), isFailure(error, failure.code)]).toEqual([true, true]);
});

test('isFailure rejects other errors and other codes', () => {
  expect(isFailure(new Error('x'))).toBe(false);
  expect(isFailure({ failure: failures.TIMED_OUT })).toBe(false);
  expect(isFailure(new MurmurError(failures.TIMED_OUT), 'JOIN_FAILED')).toBe(false);
});
