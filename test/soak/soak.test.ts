/** @module-tag slow */
import { test } from 'vitest';
import { CHECKOUT } from '../support/checkout.ts';
import { shell } from '../support/shell.ts';

test.runIf(process.platform === 'linux')('memory and descriptors stay flat through pauses and a restart', async () => {
  // The planner would answer a busy processor with long passes, which take many minutes to reach the volume.
  const env = { _MURMUR_PINNED_PLAN: '1' };
  // A sidecar's heap takes about 40 seconds to reach its working size.
  await shell('node dist/test/soak/main.js --gigabytes 0.2 --warm-up 45 --parameters 262144', { cwd: CHECKOUT, env });
});
