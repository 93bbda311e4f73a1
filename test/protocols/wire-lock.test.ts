import { expect, test } from 'vitest';
import { PROTOCOLS_VERSION } from '../../protocols/hello/constants.ts';
import { VERSION } from '../../src/version.ts';
import { currentLock, storedLock } from './wire-lock.ts';

test('the wire formats and the learning rule have not changed within a protocol version', () => {
  const lock = currentLock();
  expect(Object.keys(lock.modules)).toContain('protocols/status/messages.ts');
  expect(lock, 'raise PROTOCOLS_VERSION, and run npm run lock:wire').toEqual(storedLock());
});

test('the minor version is the protocol version, so that users can tell which releases train together', () => {
  expect(Number(VERSION.split('.')[1]), `run npm version 0.${PROTOCOLS_VERSION}.0`).toBe(PROTOCOLS_VERSION);
});
