/** @module-tag root */
import { expect, test } from 'vitest';
import { runDdpExample } from '../../benchmarks/ddp-hosts.ts';
import { PYTHON } from '../run/python.ts';
import { describeOnHosts } from '../support/hosts.ts';

describeOnHosts('the DDP example under torchrun', () => {
  test('trains as a swarm on two hosts with two ranks each', { timeout: 240_000 }, async () => {
    const [epoch] = await runDdpExample(PYTHON, 2, ['--epochs=1']);
    expect(epoch!.loss).toBeLessThan(1);
  });
});
