import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { parseHttpAddress, serveHttp } from '../../../runner/results/http-server.ts';
import { statusFor } from '../../support/http-status.ts';

test.each([
  ['9400', '127.0.0.1'],
  ['0.0.0.0:9400', '0.0.0.0'],
  ['node-1.example.org:9400', 'node-1.example.org'],
  ['[::1]:9400', '::1'],
])('%s means port 9400 of %s', (text, host) => {
  expect(parseHttpAddress(text, '--metrics')).toEqual({ host, port: 9400 });
});

test.each(['', '0', '65536', ':9400', 'localhost', '::1:9400', 'http://localhost:9400'])('refuses "%s"', (text) => {
  expect(() => parseHttpAddress(text, '--metrics')).toThrow(/--metrics.*PORT or HOST:PORT/);
});

async function serve(): Promise<string> {
  const init = { host: '127.0.0.1', port: 0, field: '--port', token: 'secret' };
  const server = await serveHttp(init, (_request, response) => response.end());
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('only requests with the token are answered', async () => {
  const url = await serve();
  const statusOf = async (query: string, headers = {}) => (await fetch(`${url}/${query}`, { headers })).status;
  expect(await statusOf('?token=secret')).toBe(200);
  expect(await statusOf('', { authorization: 'Bearer secret' })).toBe(200);
  for (const query of ['', '?token=', '?token=secre', '?secret']) expect(await statusOf(query), query).toBe(401);
  expect(await statusOf('', { authorization: 'Bearer other' })).toBe(401);
});

test('on loopback, only requests for a loopback name are answered', async () => {
  const url = `${await serve()}/?token=secret`;
  for (const host of ['localhost', 'LOCALHOST:6007', '127.0.0.1:80', '[::1]:6007'])
    expect(await statusFor(url, host), host).toBe(200);
  for (const host of ['example.org', 'localhost.example.org', '127.0.0.1.example.org:6007', '10.0.0.1'])
    expect(await statusFor(url, host), host).toBe(403);
});
