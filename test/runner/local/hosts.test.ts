/** @module-tag root */
import { once } from 'node:events';
import { existsSync, readlinkSync } from 'node:fs';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Hosts } from '../../../runner/local/hosts.ts';
import { cutOff, describeOnHosts, rejoin, swallow } from '../../support/hosts.ts';

const SERVE = `require('node:net').createServer((socket) => socket.end('hello')).listen(4001, '::', () => console.log('up'))`;

/** What a host hears from an address within so long: words, an error's code, or nothing. */
const hears = (address: string, ms = 2_000) => `
  const socket = require('node:net').connect(4001, '${address}');
  const tell = (heard) => { console.log(heard); process.exit(); };
  socket.on('data', (data) => tell(String(data))).on('error', ({ code }) => tell(code));
  setTimeout(() => tell('nothing'), ${ms});`;

describeOnHosts('hosts', () => {
  let hosts: Hosts;
  const ask = (host: string, address: string, ms?: number) =>
    hosts.run(host, process.execPath, '-e', hears(address, ms)).trim();

  beforeEach(async () => {
    hosts = await Hosts.start({ one: ['11.0.0.1', '2600::1'], other: ['12.0.0.1', '10.1.0.1', '2600:1::1'] });
  });

  afterEach(() => hosts.close());

  it('reach each other, and nothing else', async () => {
    const server = hosts.spawn('other', [process.execPath, '-e', SERVE], { stdio: ['ignore', 'pipe', 'inherit'] });
    await once(server.stdout!, 'data');
    for (const address of ['12.0.0.1', '10.1.0.1', '2600:1::1']) expect(ask('one', address, 20_000)).toBe('hello');
    expect(ask('other', '11.0.0.1')).toBe('ECONNREFUSED');
    expect(hosts.run('one', 'ip', 'route', 'show', 'default')).toBe('');
    expect(() => hosts.run('one', 'ip', 'route', 'get', '12.0.0.2')).toThrow('unreachable');

    cutOff(hosts, 'other');
    expect(ask('one', '12.0.0.1')).toBe('nothing');
    rejoin(hosts, 'other');
    expect(ask('one', '12.0.0.1', 20_000)).toBe('hello');
  });

  it('have addresses that swallow what is sent there', () => {
    swallow(hosts, ['13.0.0.1']);
    expect(ask('one', '13.0.0.1')).toBe('nothing');
  });

  it('have lines of a given rate, and count what is sent', async () => {
    hosts.limit(8);
    const bytes = 1_000_000;
    const give = `require('node:net').createServer((socket) => socket.end(Buffer.alloc(${bytes}))).listen(4001, () => console.log('up'))`;
    const take = `
      const [{ connect }, from] = [require('node:net'), performance.now()];
      connect(4001, '12.0.0.1').resume().on('close', () => console.log(performance.now() - from));`;
    const server = hosts.spawn('other', [process.execPath, '-e', give], { stdio: ['ignore', 'pipe', 'inherit'] });
    await once(server.stdout!, 'data');
    const before = await hosts.sentBytes();
    // A second at 1 MB/s, less what a bucket lets through at once.
    expect(Number(hosts.run('one', process.execPath, '-e', take))).toBeGreaterThan(900);
    const sent = (await hosts.sentBytes()) - before;
    expect(sent).toBeGreaterThan(bytes);
    expect(sent).toBeLessThan(1.1 * bytes);
  });

  it('end with all that runs on them', async () => {
    const server = hosts.spawn('one', ['sh', '-c', 'sleep 1000 & echo $!; wait'], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const [pid] = await once(server.stdout!, 'data');
    const child = `/proc/${String(pid).trim()}`;
    expect(readlinkSync(`${child}/ns/net`)).not.toBe(readlinkSync('/proc/self/ns/net'));
    const ended = once(server, 'exit');
    await hosts.close();
    expect((await ended)[1]).toBe('SIGKILL');
    while (existsSync(`${child}/exe`)) await new Promise((resolve) => setTimeout(resolve, 50));
  });
});
