import { expect, test } from 'vitest';
import { requireSameCode } from '../../../runner/ssh/same-code.ts';

const hostsWith = (...digests: string[]) =>
  digests.map((digest, index) => ({ name: `node${index}`, sources: { 'toy.py': digest } }));

test("the host that differs from the launcher's code is named, even if it is the first", () => {
  expect(() => requireSameCode({ 'toy.py': 'new' }, hostsWith('old', 'new', 'new'))).toThrow(
    'is not that of node1: toy.py on node0;',
  );
});

test('hosts that agree may differ from the launcher, with a warning', () => {
  expect(requireSameCode({ 'toy.py': 'new' }, hostsWith('old', 'old'))).toMatch(/^warning: .* toy.py/);
  expect(requireSameCode({}, hostsWith('old', 'old'))).toBeNull();
});
