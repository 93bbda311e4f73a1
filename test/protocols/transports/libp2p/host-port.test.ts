import { expect, test } from 'vitest';
import { toMultiaddr } from '../../../../protocols/transports/libp2p/host-port.ts';

test.each([
  ['node-0.example:4001', '/dns4/node-0.example/tcp/4001'],
  ['10.0.0.5:1', '/ip4/10.0.0.5/tcp/1'],
  ['[::1]:4001', '/ip6/::1/tcp/4001'],
  ['localhost:0', '/ip4/127.0.0.1/tcp/0'],
  [':4001', '/ip4/0.0.0.0/tcp/4001'],
  ['/ip4/10.0.0.5/tcp/4001', '/ip4/10.0.0.5/tcp/4001'],
])('%s is %s', (address, multiaddr) => {
  expect(toMultiaddr(address, 'join')).toBe(multiaddr);
});

test.each(['', 'node0', '4001', 'node0:65536', '::1:4001', 'tcp://node0:4001'])('"%s" is refused', (address) => {
  expect(() => toMultiaddr(address, 'join')).toThrow(/^join: .* is not an address; use host:port/);
});
