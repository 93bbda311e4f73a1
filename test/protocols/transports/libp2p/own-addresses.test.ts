import { multiaddr } from '@multiformats/multiaddr';
import { expect, it } from 'vitest';
import { byReach } from '../../../../protocols/transports/libp2p/own-addresses.ts';

const port = '/tcp/4001';

it('sorts the most widely reachable addresses first, and otherwise keeps their order', () => {
  const ordered = [
    '/ip4/11.0.0.1',
    '/dns4/peer.example',
    '/ip6/2600::1',
    '/ip4/10.1.2.3',
    '/ip4/172.31.0.1',
    '/ip6/fd00::1',
    '/ip4/192.168.1.1',
    '/ip4/169.254.1.1',
    '/ip4/127.0.0.1',
    '/ip6/::1',
    '/dns4/localhost',
  ].map((host) => host + port);
  const mixed = [8, 9, 10, 7, 3, 0, 4, 5, 1, 6, 2].map((at) => multiaddr(ordered[at]!));
  expect(byReach(mixed).map(String)).toEqual(ordered);
});

it('does not let many addresses in one IPv6 network crowd out the others', () => {
  const temporary = [2, 3, 4, 5, 6, 7, 8, 9].map((host) => `/ip6/2600::${host}${port}`);
  const addresses = [
    `/ip6/::1${port}`,
    `/ip6/2600::1${port}`,
    ...temporary,
    `/ip4/10.0.0.1${port}`,
    `/ip6/2600::1/tcp/5`,
  ];
  const told = byReach(addresses.map((address) => multiaddr(address))).map(String);
  expect(told.slice(0, 3)).toEqual([`/ip6/2600::1${port}`, '/ip6/2600::1/tcp/5', `/ip4/10.0.0.1${port}`]);
  expect(told.at(-1)).toBe(`/ip6/::1${port}`);
});
