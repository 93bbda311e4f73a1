/**
 * Stands in for the kubelet of one node, and for a volume provisioner. A pod has its own address, host name and root folder,
 * and its command is process 1. In place of its image, it sees this machine's system and `IMAGE_FOLDERS`, read-only. There is
 * no DNS, and limits are not enforced.
 */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { chmodSync, closeSync, existsSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { setTimeout as delay } from 'node:timers/promises';
import type { ContainerState, PersistentVolumeClaim, Pod, Secret, Volume } from 'kubernetes-types/core/v1.js';
import { WebSocketServer } from 'ws';

const { CLUSTER, TOKEN, IMAGE_PATH, IMAGE_FOLDERS = '' } = process.env;
const ADDRESS = '10.88.0.1';
const IMAGE = ['/usr', '/bin', '/sbin', '/lib', '/lib64', '/etc', ...IMAGE_FOLDERS.split(':')].filter(existsSync);
const DEVICES = ['/dev/null', '/dev/zero', '/dev/urandom'];
const KILLED = 137;
/** It sets the pace of a scenario with the `PACED` settings. */
const SLOW_UPLINK = 'tbf rate 500kbit burst 16384 latency 500ms';

interface Started {
  readonly name: string;
  readonly child: ChildProcess;
  readonly env: NodeJS.ProcessEnv;
  readonly user: string[];
  readonly log: string;
  exitCode?: number;
  isTerminating?: boolean;
}
const started = new Map<string, Started>();

async function api<T>(path: string, method = 'GET', body?: object): Promise<T> {
  const type = method === 'PATCH' ? 'application/strategic-merge-patch+json' : 'application/json';
  const headers = { authorization: `Bearer ${TOKEN}`, 'content-type': type };
  const reply = await fetch(`https://${ADDRESS}:6443/api/v1${path}`, { method, headers, body: JSON.stringify(body) });
  const value = (await reply.json()) as T & Error;
  if (!reply.ok) throw new Error(value.message);
  return value;
}

const pathOf = ({ metadata }: Pod, kind = 'pods', name = metadata!.name) =>
  `/namespaces/${metadata!.namespace}/${kind}/${name}`;
const ip = (line: string) => execFileSync('ip', line.split(' '));
const firstProcess = ({ child }: Started) => execFileSync('pgrep', ['-P', `${child.pid}`], { encoding: 'utf8' }).trim();

async function folderOf(pod: Pod, { name, secret, persistentVolumeClaim: claim }: Volume): Promise<string> {
  if (claim)
    return `${CLUSTER}/volumes/${(await api<PersistentVolumeClaim>(pathOf(pod, 'persistentvolumeclaims', claim.claimName))).spec!.volumeName}`;
  const folder = `${CLUSTER}/pods/${pod.metadata!.uid}/${name}`;
  mkdirSync(folder, { recursive: true });
  const { data = {} } = await api<Secret>(pathOf(pod, 'secrets', secret!.secretName));
  for (const [key, text] of Object.entries(data)) writeFileSync(`${folder}/${key}`, Buffer.from(text, 'base64'));
  return folder;
}

function report(pod: Pod, phase: string, state: ContainerState): Promise<unknown> {
  const { name, image } = pod.spec!.containers[0]!;
  const ready = phase === 'Running';
  const conditions = [{ type: 'Ready', status: ready ? 'True' : 'False' }];
  const containerStatuses = [{ name, image, imageID: '', restartCount: 0, ready, state }];
  return api(`${pathOf(pod)}/status`, 'PATCH', { status: { phase, conditions, containerStatuses } });
}

async function start(pod: Pod): Promise<void> {
  const { name, uid, annotations } = pod.metadata!;
  const { containers, volumes, securityContext, hostname = name! } = pod.spec!;
  const { command, volumeMounts } = containers[0]!;
  const env = {
    PATH: IMAGE_PATH,
    HOME: '/',
    JOB_COMPLETION_INDEX: annotations?.['batch.kubernetes.io/job-completion-index'],
  };
  const mounts = [...IMAGE.map((path) => ['ro', path, path]), ...DEVICES.map((path) => ['rw', path, path])];
  for (const { name, mountPath, readOnly } of volumeMounts!)
    mounts.push([readOnly ? 'ro' : 'rw', await folderOf(pod, volumes!.find((each) => each.name === name)!), mountPath]);
  const number = started.size + 2;
  const net = `pod${number}`;
  ip(`netns add ${net}`);
  ip(`link add ${net} master pods up type veth peer name eth0 netns ${net}`);
  for (const line of [`address add 10.88.0.${number}/24 dev eth0`, 'link set lo up', 'link set eth0 up'])
    ip(`-n ${net} ${line}`);
  execFileSync('tc', `-n ${net} qdisc add dev eth0 root ${SLOW_UPLINK}`.split(' '));
  const folder = `${CLUSTER}/pods/${uid}`;
  mkdirSync(`${folder}/root`, { recursive: true });
  const user = [`${securityContext!.runAsUser}`, `${securityContext!.runAsGroup}`];
  const isolate = [
    `--net=/run/netns/${net}`,
    'unshare',
    '--pid',
    '--fork',
    '--kill-child',
    '--mount-proc',
    '--uts',
    '--ipc',
  ];
  const words = [
    `${folder}/root`,
    hostname,
    user.join(':'),
    ...mounts.flat(),
    '--',
    ...command!.map((word) => word.replaceAll('$$', '$')),
  ];
  const log = openSync(`${folder}/log`, 'a');
  const child = spawn('nsenter', [...isolate, `${import.meta.dirname}/pod.sh`, ...words], {
    env,
    stdio: ['ignore', log, log],
  });
  closeSync(log);
  const entry: Started = { name: name!, child, env, user, log: `${folder}/log` };
  child.on('exit', (code) => (entry.exitCode = code ?? KILLED));
  started.set(uid!, entry);
  // Until its command has been started, an `exec` would enter an empty root folder.
  const isSettingUp = () => {
    try {
      return /pod\.sh|^unshare|^setpriv/.test(readFileSync(`/proc/${firstProcess(entry)}/cmdline`, 'utf8'));
    } catch {
      return true;
    }
  };
  while (entry.exitCode === undefined && isSettingUp()) await delay(50);
  await report(pod, 'Running', { running: {} });
}

async function sync(pod: Pod): Promise<unknown> {
  const { uid, deletionTimestamp, deletionGracePeriodSeconds = 0, annotations } = pod.metadata!;
  const entry = started.get(uid!);
  const hasEnded = ['Succeeded', 'Failed'].includes(pod.status!.phase!);
  if (deletionTimestamp && (hasEnded || !entry)) {
    if (!hasEnded) await report(pod, 'Failed', { terminated: { exitCode: KILLED } });
    return api(pathOf(pod), 'DELETE', { gracePeriodSeconds: 0 });
  }
  if (hasEnded || pod.spec!.nodeName === undefined) return;
  if (entry === undefined)
    return start(pod).catch(({ message }) =>
      report(pod, 'Pending', { waiting: { reason: 'ContainerCreating', message } }),
    );
  const { exitCode, child } = entry;
  if (exitCode !== undefined)
    return report(pod, exitCode === 0 ? 'Succeeded' : 'Failed', {
      terminated: { exitCode, finishedAt: new Date().toISOString() },
    });
  if (annotations?.['test/kill']) return child.kill('SIGKILL');
  if (!deletionTimestamp || entry.isTerminating) return;
  entry.isTerminating = true;
  setTimeout(() => child.kill('SIGKILL'), 1000 * deletionGracePeriodSeconds);
  return process.kill(Number(firstProcess(entry)), 'SIGTERM');
}

/** Grants every claim, unless its namespace is `bare`. */
async function provision({ metadata, spec, status }: PersistentVolumeClaim): Promise<void> {
  const { uid, name, namespace } = metadata!;
  const path = `${CLUSTER}/volumes/${uid}`;
  if (status!.phase !== 'Pending' || namespace === 'bare' || existsSync(path)) return;
  mkdirSync(path, { recursive: true });
  chmodSync(path, 0o777);
  const { accessModes, resources } = spec!;
  const volume = { accessModes, capacity: resources!.requests, hostPath: { path }, claimRef: { uid, name, namespace } };
  await api('/persistentvolumes', 'POST', { metadata: { name: uid }, spec: volume });
}

/** The URL is /containerLogs/NAMESPACE/POD/CONTAINER or /exec/NAMESPACE/POD/CONTAINER. */
const entryAt = (url = '') => [...started.values()].find(({ name }) => name === url.split('/')[3]);

const certificate = { key: readFileSync(`${CLUSTER}/tls.key`), cert: readFileSync(`${CLUSTER}/tls.crt`) };
const server = createServer(certificate, ({ url }, reply) => reply.end(readFileSync(entryAt(url)?.log ?? '/dev/null')));
server.listen(10250, ADDRESS);

// The first byte of a message names its stream: 0 to 2 as usual, 3 for the exit status, and 255 to close the input.
new WebSocketServer({ server }).on('connection', (socket, { url }) => {
  const entry = entryAt(url)!;
  const query = new URL(url!, 'https://node').searchParams;
  const enter = [
    '--mount',
    '--uts',
    '--ipc',
    '--net',
    '--pid',
    '--root',
    '--wd',
    '--setuid',
    entry.user[0]!,
    '--setgid',
    entry.user[1]!,
  ];
  const first = `exec nsenter --target "$(pgrep -P ${entry.child.pid})" "$@"`;
  const child = spawn('sh', ['-c', first, 'sh', ...enter, ...query.getAll('command')], { env: entry.env });
  const send = (stream: number) => (data: string | Buffer) =>
    socket.send(Buffer.concat([Buffer.of(stream), Buffer.from(data)]));
  child.stdout.on('data', send(1));
  child.stderr.on('data', send(2));
  child.stdin.on('error', () => {});
  if (!query.has('input')) child.stdin.end();
  socket.on('error', () => {});
  socket.on('close', () => child.stdout.destroy());
  socket.on('message', (data: Buffer) =>
    data[0] === 255 ? child.stdin.end() : data[0] === 0 && child.stdin.write(data.subarray(1)),
  );
  child.on('close', (code) => {
    const details = { causes: [{ reason: 'ExitCode', message: `${code ?? KILLED}` }] };
    send(3)(
      JSON.stringify(code === 0 ? { status: 'Success' } : { status: 'Failure', reason: 'NonZeroExitCode', details }),
    );
    socket.close(1000);
  });
});

const capacity = { cpu: '12', memory: '100Gi', pods: '100' };
await api('/nodes', 'POST', {
  metadata: { name: 'node' },
  status: {
    addresses: [{ type: 'InternalIP', address: ADDRESS }],
    daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
    conditions: [{ type: 'Ready', status: 'True' }],
    capacity,
    allocatable: capacity,
  },
});
for (;;) {
  const claims = await api<{ items: PersistentVolumeClaim[] }>('/persistentvolumeclaims');
  for (const claim of claims.items) await provision(claim).catch(console.error);
  for (const pod of (await api<{ items: Pod[] }>('/pods')).items) await sync(pod).catch(console.error);
  await delay(300);
}
