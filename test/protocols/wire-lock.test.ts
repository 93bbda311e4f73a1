import { expect, test } from 'vitest';
import { currentLock, storedLock } from './wire-lock.ts';

test('the wire formats and the learning rule have not changed within a protocol version', () => {
  const lock = currentLock();
  expect(Object.keys(lock.modules)).toContain('protocols/status/messages.ts');
  expect(lock, 'raise PROTOCOLS_VERSION, and run npm run lock:wire').toEqual(storedLock());
});
