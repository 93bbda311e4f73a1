import { expect, test } from 'vitest';
import { hostsOfPeers, splitPort } from '../../../runner/ssh/hosts-file.ts';
import { failureOf } from '../../support/failures.ts';

test.each([
  ['one host per line', 'a\nb\n', 2, 'a b'],
  ['as many on each as fit', 'a\nb\n', 5, 'a a a b b'],
  ['more hosts than peers', 'a\nb\nc\nd', 2, 'a b'],
  ['comments, blanks, and the line ends of Windows', '# all\r\n\r\n a # first\r\nme@b\r\n', 2, 'a me@b'],
  ['Open MPI', 'a slots=2 max_slots=4\nb slots = 1\n', 3, 'a a b'],
  ['MPICH', 'a:2\n10.0.0.2:1\n', 3, 'a a 10.0.0.2'],
  ['PBS, one line per peer', 'a\na\nb\nb\n', 3, 'a a b'],
  ['IPv6', '[fd00::1]:2\nfd00::2\n', 3, 'fd00::1 fd00::1 fd00::2'],
  ['a user with slots', 'me@a:2\nb:64', 3, 'me@a me@a b'],
  ['a user with the ssh port', 'me@a:22\nme@b:22', 4, 'me@a:22 me@a:22 me@b:22 me@b:22'],
  ['high ports of one machine', 'a:2222\na:2223', 2, 'a:2222 a:2223'],
  ['a port beside slots', 'a:222 slots=2\nb:1 port=22', 3, 'a:222 a:222 b:22'],
  ['port= and username=', 'a port=2222 username=me\nb user=you', 2, 'me@a:2222 you@b'],
  ['ssh URLs', 'ssh://me@a:4\nssh://b', 2, 'me@a:4 b'],
  [
    'IPv6 with users and ports',
    'me@[fd00::1]:2222\nme@fd00::2\nfe80::1%eth0 port=23',
    3,
    'me@[fd00::1]:2222 me@fd00::2 [fe80::1%eth0]:23',
  ],
])('%s', (_, text, peers, hosts) => {
  expect(hostsOfPeers(text, 'hosts', peers).join(' ')).toBe(hosts);
});

test.each([
  ['too little room', 'a:1\nb:1', /hosts has slots for 2 peers, but the run needs 3; add hosts or slots/],
  ['nothing', '# none\n', /hosts lists no hosts/],
  ['an option of ssh', 'a\n-oProxyCommand=x', /line 2 of hosts is not a valid host: -oProxyCommand=x/],
  ['something else', 'a b c', /line 1 of hosts is not a valid host/],
  ['a number that may be a port or slots', 'a:22', /is ambiguous: a:22; write a port=22 or a slots=22/],
  ['two users', 'me@a username=you', /gives two values for user/],
  ['a port out of range', 'a port=70000', /invalid value for port/],
  ['slots that are no number', 'a slots=many', /invalid value for slots/],
  ['a user that is an option of ssh', 'a username=-v', /invalid user name/],
  ['a login setting of another tool', 'a ansible_port=2222', /unknown setting ansible_port/],
  ['both a port and slots after colons', 'a:22:4', /is not a valid host/],
])('refused: %s', async (_, text, message) => {
  expect((await failureOf(() => hostsOfPeers(text, 'hosts', 3), 'CONFIG_INVALID')).message).toMatch(message);
});

test.each([
  ['me@a:2222', 'me@a', 2222],
  ['me@[fd00::1]:22', 'me@fd00::1', 22],
  ['me@fd00::22', 'me@fd00::22', null],
  ['a', 'a', null],
])('ssh reaches %s as %s with port %s', (name, destination, port) => {
  expect(splitPort(name)).toEqual({ destination, port });
});
