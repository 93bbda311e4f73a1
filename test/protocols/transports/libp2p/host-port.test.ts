import { expect, test } from 'vitest';
import { parseAddress, urlOf } from '../../../../protocols/transports/libp2p/addresses.ts';
import { toMultiaddr } from '../../../../protocols/transports/libp2p/host-port.ts';

test.each([
  ['node-0.example:4001', '/dns4/node-0.example/tcp/4001'],
  ['10.0.0.5:1', '/ip4/10.0.0.5/tcp/1'],
  ['[::1]:4001', '/ip6/::1/tcp/4001'],
  ['localhost:0', '/ip4/127.0.0.1/tcp/0'],
  ['wss://relay.example.org', '/dns4/relay.example.org/tcp/443/tls/ws'],
  ['https://relay.example.org/', '/dns4/relay.example.org/tcp/443/tls/ws'],
  ['wss://relay.example.org:8443/a/b', '/dns4/relay.example.org/tcp/8443/tls/ws/http-path/a%2Fb'],
  ['ws://localhost:0', '/ip4/127.0.0.1/tcp/0/ws'],
  ['ws://[::1]', '/ip6/::1/tcp/80/ws'],
  [':4001', '/ip4/0.0.0.0/tcp/4001'],
  ['/ip4/10.0.0.5/tcp/4001', '/ip4/10.0.0.5/tcp/4001'],
])('%s is %s', (address, multiaddr) => {
  expect(toMultiaddr(address, 'join')).toBe(multiaddr);
});

test.each(['', 'node0', '4001', 'node0:65536', '::1:4001', 'tcp://node0:4001'])('"%s" is refused', (address) => {
  expect(() => toMultiaddr(address, 'join')).toThrow(/^join: .* is not an address; use host:port/);
});

test.each(['wss://relay.example.org/', 'wss://relay.example.org:8443/a/b%20c/', 'ws://[::1]:4002/'])(
  '%s is dialed as it was given',
  (url) => {
    expect(urlOf(parseAddress(toMultiaddr(url, 'relay'), 'relay')).href).toBe(url);
  },
);

test('a URL with a password is refused without being quoted', () => {
  expect(() => toMultiaddr('wss://me:secret@relay.example.org', 'relay')).toThrow(
    /^relay: the URL of relay.example.org has credentials/,
  );
});
