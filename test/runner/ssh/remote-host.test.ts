import { expect, test } from 'vitest';
import { RemoteHost } from '../../../runner/ssh/remote-host.ts';
import { failureOf } from '../../support/failures.ts';

test('a host that prints endless output is disconnected', async () => {
  const endless = new RemoteHost('node-1', 'yes #');
  const { failure } = await failureOf(endless.run('true;'), 'PEER_FAILED');
  expect(failure).toMatchObject({ peer: 'on node-1', problem: 'wrote more than 256 MiB' });
});
