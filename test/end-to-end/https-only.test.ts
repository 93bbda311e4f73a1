/** @module-tag root */
import { execFileSync, spawnSync } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { toMultiaddr } from '../../protocols/transports/libp2p/host-port.ts';
import { formatInvitation } from '../../runner/keys/invitation.ts';
import { Hosts, whyHostsUnavailable } from '../../runner/local/hosts.ts';
import { BuiltMurmur, until } from './built-murmur.ts';
import { Workplace } from './workplace.ts';

const ADDRESSES = { office: '10.0.0.2', proxy: '10.0.0.1', server: '203.0.113.1', home: '198.51.100.1' };
/** Only the proxy can resolve this name. */
const NAME = 'relay.example.org';
const PROXY = `${ADDRESSES.proxy}:3128`;
const TRUSTING = { NODE_EXTRA_CA_CERTS: 'fullchain.pem' };
const PROXIED = { ...TRUSTING, HTTPS_PROXY: `http://me:secret@${PROXY}` };

/** Greets the relay as libp2p does without a key, and prints all that an HTTP request and the WebSocket return. */
const STRANGER = `
import { WebSocket } from '${import.meta.resolve('ws')}';
const response = await fetch('https://${ADDRESSES.server}/relay');
const webSocket = new WebSocket('wss://${ADDRESSES.server}/relay');
const page = [response.status, await response.text()];
const received = [];
webSocket.on('open', () => webSocket.send(Buffer.from('\\x13/multistream/1.0.0\\n'.repeat(64))));
webSocket.on('message', (data) => received.push(data));
webSocket.on('close', () => console.log(JSON.stringify({ page, bytes: Buffer.concat(received).length })));
`;

const missing = ['nginx', 'tinyproxy', 'openssl'].find((program) => spawnSync(program, ['-v']).error);
const lack = whyHostsUnavailable() ?? (missing && `${missing} is not installed`);
const workplace = new Workplace();
let hosts: Hosts;
let relay: BuiltMurmur;

function on(host: keyof typeof ADDRESSES, env: NodeJS.ProcessEnv, ...args: string[]): BuiltMurmur {
  return new BuiltMurmur(args, workplace.folder, hosts.on(host), env);
}

function listens(host: string, port: number): Promise<void> {
  return until(() => hosts.run(host, 'ss', '-ltn').includes(`:${port} `));
}

/** Starts nginx with the configuration that the manual offers. */
async function startNginx(): Promise<void> {
  const certificate = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${NAME} -keyout privkey.pem -out fullchain.pem`;
  const names = ['-addext', `subjectAltName=DNS:${NAME},IP:${ADDRESSES.server}`];
  execFileSync('openssl', [...certificate.split(' '), ...names], { cwd: workplace.folder, stdio: 'ignore' });
  const site = await readFile(new URL('../../deploy/nginx.conf', import.meta.url), 'utf8');
  const http = `access_log off;\n${site.replaceAll(`/etc/letsencrypt/live/${NAME}`, workplace.folder)}`;
  const file = await workplace.write(
    'nginx.conf',
    `daemon off; master_process off; pid nginx.pid; events {} http { ${http} }`,
  );
  hosts.spawn('server', ['nginx', '-p', workplace.folder, '-e', 'nginx.log', '-c', file]);
  await listens('server', 443);
}

/** Starts a proxy that asks for a password, and tunnels only to port 443. */
async function startProxy(): Promise<void> {
  await workplace.write('hosts', `${ADDRESSES.server} ${NAME}\n`);
  await workplace.write('proxy.conf', 'Port 3128\nConnectPort 443\nBasicAuth me secret\nLogLevel Critical\n');
  const script = 'cd "$0" && mount --bind hosts /etc/hosts && exec tinyproxy -d -c proxy.conf';
  hosts.spawn('proxy', ['unshare', '--mount', 'sh', '-c', script, workplace.folder]);
  await listens('proxy', 3128);
}

describe.skipIf(lack)(`an office whose only way out is an HTTP proxy ${lack ?? ''}`, () => {
  beforeAll(async () => {
    hosts = await Hosts.start(
      Object.fromEntries(Object.entries(ADDRESSES).map(([host, address]) => [host, [address]])),
    );
    for (const host of ['server', 'home'] as const) {
      hosts.run('office', 'ip', 'route', 'del', ADDRESSES[host]);
      hosts.run(host, 'ip', 'route', 'del', ADDRESSES.office);
    }
    await Promise.all([
      startNginx(),
      startProxy(),
      workplace.run('key', 'swarm.key'),
      workplace.run('key', 'other.key'),
    ]);
    relay = on('server', {}, 'relay', '--listen', 'ws://127.0.0.1:4002', '--key', 'swarm.key');
    await listens('server', 4002);
  });
  afterAll(() => hosts.close());

  test('gives nothing to a stranger, and tells a peer that its key differs', async () => {
    await workplace.write('stranger.mjs', STRANGER);
    const trust = `NODE_EXTRA_CA_CERTS=${workplace.path('fullchain.pem')}`;
    const seen = JSON.parse(hosts.run('home', 'env', trust, process.execPath, workplace.path('stranger.mjs')));
    // These are the random nonce with which the key check begins.
    expect(seen).toEqual({ page: [426, ''], bytes: 24 });

    await workplace.run('plan', 'small.mjs', '--peers', '2');
    const flags = ['--key', 'other.key', '--relay', `wss://${NAME}/relay`];
    const { stdout: invitation } = await workplace.run('invite', 'manifest.json', ...flags);
    const { status, stderr } = await on('office', PROXIED, 'join', invitation).ended;
    expect(status).not.toBe(0);
    expect(stderr).toContain('has a different key');
    expect(relay.stdout).not.toContain('connected');
  });

  test('trains with a home through a relay behind nginx', async () => {
    await workplace.run('plan', 'small.mjs', '--peers', '2');
    const run = ['manifest.json', '--key', 'swarm.key', '--relay'];
    const common = ['--json', '--threads', '1', '--models', 'out'];
    const home = on('home', TRUSTING, 'peer', '--run', ...run, `wss://${ADDRESSES.server}/relay`, ...common);
    const { stdout: invitation } = await workplace.run('invite', ...run, `wss://${NAME}/relay`);
    const office = on('office', PROXIED, 'join', invitation, ...common);
    const ends = await Promise.all([home.ended, office.ended]);
    expect(
      ends.map(({ status }) => status),
      office.lastLines(),
    ).toEqual([0, 0]);
    const reports = [home, office].map((peer) => peer.event('finished')!.report);
    expect(reports).toMatchObject([{ complete: true }, { complete: true }]);
    const [first, second] = await Promise.all([0, 1].map((shard) => readFile(workplace.path(`out/${shard}.mur`))));
    expect(first!.equals(second!)).toBe(true);
  });

  test.each([
    ['no proxy', TRUSTING, `${ADDRESSES.server}/relay`, 'ENETUNREACH'],
    ['an unknown certificate', { HTTPS_PROXY: PROXIED.HTTPS_PROXY }, `${NAME}/relay`, 'set NODE_EXTRA_CA_CERTS'],
    ['the wrong path', PROXIED, ADDRESSES.server, 'status 404 instead of a WebSocket'],
  ])('names the cause for %s', async (_name, env, url, cause) => {
    const relays = [toMultiaddr(`wss://${url}`, 'relay')];
    const invitation = formatInvitation({
      key: new Uint8Array(32),
      digest: '00'.repeat(32),
      peers: 2,
      join: [],
      relays,
    });
    const peer = on('office', env, 'join', invitation);
    await until(() => peer.stderr.includes('cannot use the relay'));
    await peer.destroy();
    expect(peer.stderr).toContain(cause);
    expect(peer.stderr).not.toContain('secret');
  });
});
