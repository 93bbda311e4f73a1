/** @module-tag slow */
import { test } from 'vitest';
import { CHECKOUT } from '../support/checkout.ts';
import { shell } from '../support/shell.ts';

// A streamed model with fast steps sends so little that the same volume would take many minutes.
test.runIf(process.platform === 'linux').concurrent.each([
  ['a whole model', '--gigabytes 0.2'],
  ['a streamed model', '--gigabytes 0.005 --parameters 131071'],
])('memory and descriptors stay flat through pauses and a restart, with %s', async (_, flags) => {
  // A sidecar's heap takes about 40 seconds to reach its working size.
  console.log(await shell(`node dist/test/soak/main.js --warm-up 45 ${flags}`, { cwd: CHECKOUT }));
});
