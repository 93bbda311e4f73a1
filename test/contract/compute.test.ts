/** @module-tag slow */
import { it } from 'vitest';
import { describeOn, testedBackends } from '../support/backends.ts';
import { computeContract } from './compute-contract.ts';

describeOn(testedBackends, 'compute', (backend) => {
  for (const [title, check] of Object.entries(computeContract)) it(title, () => check(backend));
});
