import { expect, test } from 'vitest';
import { exchangeWarning } from '../../../trainer/resolver/exchange-warning.ts';
import { testManifest } from '../../support/manifest.ts';

test.each([
  ['trellis', 'recent', 4, true],
  ['trellis', 1, 4, true],
  ['trellis', 'auto', 16, true],
  ['trellis', 2, 4, false],
  ['trellis', 'auto', 4, false],
  ['trellis', 'recent', 1, false],
  ['partial', 'recent', 4, false],
] as const)('%s with lookahead %s and %i peers gets a warning: %s', (strategy, lookahead, peers, warns) => {
  expect(exchangeWarning(testManifest({ peers, exchange: { strategy, lookahead } })) !== null).toBe(warns);
});
