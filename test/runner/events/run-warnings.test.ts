import { expect, test } from 'vitest';
import { RunWarnings } from '../../../runner/events/run-warnings.ts';

test('the losses of many sites leave room for other warnings', () => {
  const warnings = new RunWarnings();
  for (let peer = 0; peer < 100; peer++) warnings.add({ code: 'DATA_SKIPPED', message: `site ${peer}` }, peer);
  warnings.add({ code: 'CUT_OFF', message: 'cut off' }, 0);
  expect(warnings.codes()).toEqual(expect.arrayContaining(['DATA_SKIPPED', 'CUT_OFF']));
  expect(new Set(warnings.list().flatMap(({ peers }) => peers)).size).toBe(100);
});
