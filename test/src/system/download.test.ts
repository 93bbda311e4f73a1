import { expect, it } from 'vitest';
import { rootMessage } from '../../../src/system/download.ts';

it('lists each distinct reason why a host with several addresses is unreachable', () => {
  const refused = ['::1', '127.0.0.1', '127.0.0.1'].map((address) => new Error(`connect ECONNREFUSED ${address}:9`));
  const failed = new TypeError('fetch failed', { cause: new AggregateError(refused) });
  expect(rootMessage(failed)).toBe('connect ECONNREFUSED ::1:9, connect ECONNREFUSED 127.0.0.1:9');
});
