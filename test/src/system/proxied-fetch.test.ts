import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer as createHttpServer, request as forward, type Server } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { bundledModule } from '../../support/bundled-module.ts';
import { localhostCertificate } from '../../support/localhost-certificate.ts';

let downloader: string;
const content = Buffer.alloc(200_000, 'pixels');
const file = {
  name: 'images.gz',
  bytes: content.length,
  sha256: createHash('sha256').update(content).digest('hex'),
};

/** The credentials that the proxy requires, if any. */
let credentials: string | null;
/** The requests that the proxy received. */
let asked: string[];
let folder: string;
const servers: Server[] = [];
const ports: Record<'http' | 'https' | 'proxy' | 'closed', number> = { http: 0, https: 0, proxy: 0, closed: 0 };

async function listen(server: Server): Promise<number> {
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return (server.address() as AddressInfo).port;
}

/** A proxy that tunnels and forwards requests, but only to the local test servers. */
function proxy(): Server {
  const admits = (header: string | undefined) =>
    credentials === null || header === `Basic ${Buffer.from(credentials).toString('base64')}`;
  const known = (port: string) => [ports.http, ports.https].includes(Number(port));
  const server = createHttpServer((request, response) => {
    asked.push(`GET ${request.url}`);
    const url = new URL(request.url!);
    if (!known(url.port)) response.writeHead(403).end();
    else forward(`http://127.0.0.1:${url.port}${url.pathname}`, (answer) => answer.pipe(response)).end();
  });
  server.on('connect', (request, client) => {
    asked.push(`CONNECT ${request.url}`);
    const [host, port] = request.url!.split(':');
    client.on('error', () => {});
    if (!admits(request.headers['proxy-authorization'])) client.end('HTTP/1.1 407 Who Are You\r\n\r\n');
    else if (host !== '127.0.0.1' || !known(port!)) client.end('HTTP/1.1 403 Forbidden\r\n\r\n');
    else {
      const target = connect(Number(port), '127.0.0.1', () => {
        client.write('HTTP/1.1 200 OK\r\n\r\n');
        target.pipe(client).pipe(target);
      });
      target.on('error', () => client.destroy());
    }
  });
  return server;
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-proxy-'));
  await writeFile(join(folder, 'localhost.pem'), localhostCertificate.cert);
  downloader = await bundledModule(new URL('./download-in-process.ts', import.meta.url), folder);
  ports.http = await listen(createHttpServer((_, response) => response.end(content)));
  ports.https = await listen(createHttpsServer(localhostCertificate, (_, response) => response.end(content)));
  ports.proxy = await listen(proxy());
  ports.closed = await listen(createHttpServer());
  await new Promise((resolve) => servers.pop()!.close(resolve));
});
afterAll(async () => {
  for (const server of servers) {
    server.closeAllConnections();
    server.close();
  }
  await rm(folder, { recursive: true });
});
beforeEach(async () => {
  asked = [];
  credentials = null;
  await rm(join(folder, file.name), { force: true });
});

/** Downloads the file in a child process with these environment variables, and returns its error output. */
async function download(scheme: 'http' | 'https', variables: Record<string, string>): Promise<string> {
  const ours = Object.entries(process.env).filter(([name]) => !/_proxy$/i.test(name));
  const env = { ...Object.fromEntries(ours), NODE_EXTRA_CA_CERTS: join(folder, 'localhost.pem') };
  const mirror = `${scheme}://127.0.0.1:${ports[scheme]}/`;
  const args = [downloader, JSON.stringify([file]), folder, mirror];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'pipe'], env: { ...env, ...variables } });
  let said = '';
  child.stderr.on('data', (chunk) => (said += chunk));
  const status = await new Promise((resolve) => child.on('close', resolve));
  expect(status).toBe(said === '' ? 0 : 1);
  if (said === '') expect(content.equals(await readFile(join(folder, file.name)))).toBe(true);
  return said;
}

test.each([
  ['HTTPS_PROXY', (port: number) => `http://127.0.0.1:${port}`],
  ['https_proxy, its address without a scheme', (port: number) => `127.0.0.1:${port}`],
])('a download over HTTPS goes through the proxy of %s', async (name, address) => {
  expect(await download('https', { [name.split(',')[0]!]: address(ports.proxy) })).toBe('');
  expect(asked).toEqual([`CONNECT 127.0.0.1:${ports.https}`]);
});

test('forwards an HTTP download through HTTP_PROXY without opening a tunnel', async () => {
  expect(await download('http', { HTTP_PROXY: `http://127.0.0.1:${ports.proxy}` })).toBe('');
  expect(asked).toEqual([`GET http://127.0.0.1:${ports.http}/${file.name}`]);
});

test('connects directly to hosts listed in NO_PROXY', async () => {
  const variables = { HTTPS_PROXY: `http://127.0.0.1:${ports.closed}`, NO_PROXY: 'example.org,127.0.0.1' };
  expect(await download('https', variables)).toBe('');
});

test('sends credentials to the proxy, and omits them from the error if it refuses', async () => {
  credentials = 'me:se:cret';
  expect(await download('https', { HTTPS_PROXY: `http://me:se%3Acret@127.0.0.1:${ports.proxy}` })).toBe('');
  await rm(join(folder, file.name));
  const refused = await download('https', { HTTPS_PROXY: `http://me:other@127.0.0.1:${ports.proxy}` });
  expect(refused).toContain(
    `the proxy http://127.0.0.1:${ports.proxy} refused the connection with status 407 (add your credentials`,
  );
  expect(refused).not.toContain('other');
});

test('names the proxy if it is unreachable', async () => {
  const refused = await download('https', { HTTPS_PROXY: `http://127.0.0.1:${ports.closed}` });
  expect(refused).toContain(`cannot connect through the proxy http://127.0.0.1:${ports.closed}: connect ECONNREFUSED`);
});

test('names the variable if it is not a valid proxy URL', async () => {
  const refused = await download('https', { HTTPS_PROXY: 'ftp://me:secret@127.0.0.1' });
  expect(refused).toMatch(/^HTTPS_PROXY: is not a valid proxy URL; use a URL such as/);
});

test('adds a hint to the error for an untrusted certificate', async () => {
  const variables = { HTTPS_PROXY: `http://127.0.0.1:${ports.proxy}`, NODE_EXTRA_CA_CERTS: '' };
  expect(await download('https', variables)).toMatch(/self-signed certificate.*NODE_EXTRA_CA_CERTS/);
});
