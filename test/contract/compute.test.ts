/** @module-tag slow */
import { it } from 'vitest';
import { describeOn, testedBackends } from '../support/backends.ts';
import { computeContract } from './compute-contract.ts';

// The GPU suite checks WebGPU, through compute-on-webgpu.ts.
const backends = testedBackends.filter((name) => name !== 'webgpu');

describeOn(backends, 'compute', (backend) => {
  for (const [title, check] of Object.entries(computeContract)) it(title, () => check(backend));
});
