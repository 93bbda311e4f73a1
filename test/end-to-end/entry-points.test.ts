/** Starts every entry point with its defaults and an empty home folder, and visits it as another user would. */
import { execFile } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterEach, beforeAll, expect, test } from 'vitest';
import * as trainerApi from '../../api/index.ts';
import * as swarmApi from '../../api/swarm.ts';
import { commands } from '../../bin/commands.ts';
import { PYTHON } from '../run/python.ts';
import { bundledModule } from '../support/bundled-module.ts';
import { describeOnHosts } from '../support/hosts.ts';
import { builtModule, until } from './built-murmur.ts';
import { Cluster, tryKill } from './cluster.ts';
import { noisyLoop } from './noisy-loop.ts';
import { sshCommand } from './sshd.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
const pathOf = (name: string) => fileURLToPath(new URL(`../../${name}`, import.meta.url));
const urlOf = (name: string) => JSON.stringify(new URL(`../../dist/${name}`, import.meta.url).href);
const OWNER = '10.0.0.2';
const node = (code: string) => `node --input-type=module --eval '${code}'`;
const RUN = 'murmur plan ../endless.mjs';

interface Listener {
  /** The shell command that starts it. */
  readonly start: string;
  /** How many ports it opens. */
  readonly ports: number;
  /** The file with its key, if it uses one that the owner can read. */
  readonly key?: string;
}

const USER_KEY = '.config/murmuration/swarm.key';

const listeners: Record<string, Listener> = {
  'murmur run': { start: 'murmur run ../endless.mjs --peers 1', ports: 1 },
  'murmur compare': {
    start: 'murmur compare ../endless.mjs --mode real --strategies adaptive --no-tune --seeds 1',
    ports: 1,
  },
  'murmur exec': { start: 'murmur exec --peers 1 -- node ../loop.mjs', ports: 1 },
  'murmur launch': { start: 'murmur launch ../endless.mjs --peers 1 --hosts ../owner --ssh "$SSH"', ports: 1 },
  'murmur peer': {
    start: `${RUN} && murmur peer --run manifest.json --listen 0.0.0.0:4001 --state state --metrics 9400`,
    ports: 2,
    key: USER_KEY,
  },
  'murmur join': {
    start: `${RUN} --key run.key && murmur invite manifest.json --key run.key --join ${OWNER}:4001 > invitation
      murmur peer --run manifest.json --key run.key --listen 0.0.0.0:4001 & murmur join invitation`,
    ports: 2,
    key: 'run.key',
  },
  'murmur relay': { start: 'murmur relay', ports: 1, key: USER_KEY },
  'murmur watch': { start: 'murmur run ../small.mjs --mode simulated --peers 1; murmur watch', ports: 1 },
  'murmuration run': {
    start: `echo 'import { run } from ${urlOf('api/index.js')}; await run("../endless.mjs");' > run.mjs; node run.mjs`,
    ports: 2,
  },
  'murmuration startPeer': {
    start: `${RUN} && ${node(`import { startPeer } from ${urlOf('api/index.js')};
      await startPeer("manifest.json", { listen: ["0.0.0.0:4001"] });`)}`,
    ports: 1,
    key: USER_KEY,
  },
  'murmuration/swarm joinSwarm': {
    start: 'MURMUR_PEERS=2 MURMUR_METRICS=9400 MURMUR_STATE=state node ../loop.mjs',
    ports: 2,
    key: USER_KEY,
  },
  'murmuration/swarm joinSwarm, alone': { start: 'node ../loop.mjs', ports: 1 },
  'murmuration/swarm runPeer': {
    start: node(`import { runPeer } from ${urlOf('api/swarm.js')};
      const createLearner = () => ({ train: () => 1, evaluate: () => ({ loss: 1 }) });
      const swarm = { tensors: { w: new Float32Array(8) }, createLearner, peers: 2, batchSize: 1, limits: { samples: 9 } };
      await runPeer(swarm, { listen: ["/ip4/0.0.0.0/tcp/4001"] });`),
    ports: 1,
    key: USER_KEY,
  },
  'python join': { start: `MURMUR_PEERS=2 ${PYTHON} ../train.py`, ports: 1, key: USER_KEY },
  'python join_ddp': { start: `GLOO_SOCKET_IFNAME=lo MASTER_ADDR=127.0.0.1 ${PYTHON} ../train.py ddp`, ports: 2 },
};

/** The entry points that listen only through one of those above. */
const delegating = [
  'murmuration compare',
  ...['jax', 'keras', 'lightning', 'mlx', 'mlx_lm', 'transformers', 'ultralytics'].map((name) => `python ${name}`),
  ...['Containerfile', 'murmur-peer@.service', 'nginx.conf'].map((name) => `deploy/${name}`),
];

/** The entry points that serve nothing. */
const silent = Object.entries({
  'murmur ': `list data tune compare-compression estimate report attach status stop fetch clean plan key invite
    inspect evaluate predict sample shrink export doctor setup`,
  'murmuration ': `definePruner defineQuantizer defineStrategy defineScenario tf topK MurmurError AbortError network
    transformer loadModel plan`,
  'murmuration/swarm ': 'MurmurError loadWeights simulate simulateLoop',
  'python ': 'MurmurationError Scores Summary Swarm load log',
  'deploy/': 'grafana-dashboard.json prometheus.yaml',
}).flatMap(([prefix, names]) => names.split(/\s+/).map((name) => prefix + name));

test('every entry point is listed', () => {
  const pythonPackage = pathOf('python/src/murmuration');
  const exported = /__all__ = (\[[^\]]*\])/.exec(readFileSync(`${pythonPackage}/__init__.py`, 'utf8'))![1]!;
  const modules = readdirSync(pythonPackage).flatMap((name) => /^([a-z]\w*)\.py$/.exec(name)?.[1] ?? []);
  const all = [
    ...Object.values(commands).flatMap((group) => Object.keys(group).map((name) => `murmur ${name}`)),
    ...Object.keys(trainerApi).map((name) => `murmuration ${name}`),
    ...Object.keys(swarmApi).map((name) => `murmuration/swarm ${name}`),
    ...[...JSON.parse(exported), ...modules].map((name) => `python ${name}`),
    ...readdirSync(pathOf('deploy')).map((name) => `deploy/${name}`),
  ];
  const listed = [...Object.keys(listeners).map((name) => name.split(',')[0]), ...delegating, ...silent];
  expect(new Set(listed)).toEqual(new Set(all));
});

const TRAIN = `
import os, sys, time
import murmuration, torch
import torch.distributed as dist

model = torch.nn.Linear(2, 2)
optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
if sys.argv[1:] == ["ddp"]:
    rank = int(os.fork() == 0)
    dist.init_process_group("gloo", store=dist.FileStore("store", 2), rank=rank, world_size=2)
    swarm = murmuration.join_ddp(torch.nn.parallel.DistributedDataParallel(model), optimizer)
else:
    swarm = murmuration.join(model, optimizer)
time.sleep(600)
`;

describeOnHosts('with default settings and an empty home folder', () => {
  const cluster = new Cluster(workplace, 2);
  let visitor: string;
  const home = () => workplace.path('home');
  const environmentOf = (folder: string) => ({
    HOME: folder,
    PATH: `${workplace.path('tools')}:${workplace.path('bin')}:/usr/bin:/bin:/usr/sbin`,
    PYTHONPATH: pathOf('python/src'),
    SSH: sshCommand(workplace, cluster.hosts),
  });

  beforeAll(async () => {
    visitor = await bundledModule(new URL('./visitor.ts', import.meta.url), workplace.folder);
    mkdirSync(workplace.path('tools'));
    writeFileSync(workplace.path('tools/murmur'), `#!/bin/sh\nexec node ${builtModule} "$@"\n`, { mode: 0o755 });
    const endless = 'peers: 2, target: { value: 1 }, limits: { samples: 1e9 }, data: { ...small.data, train: 200 }';
    await workplace.write('endless.mjs', `import small from './small.mjs'; export default { ...small, ${endless} };`);
    await workplace.write('loop.mjs', noisyLoop({ afterStep: 'await delay(100);', condition: 'true' }));
    await workplace.write('train.py', TRAIN);
    await workplace.write('owner', `root@${OWNER}:2222\n`);
  });
  afterEach(async () => {
    await until(() => cluster.processesOn('first').filter(({ pid }) => tryKill(pid)).length === 0);
    rmSync(home(), { recursive: true, force: true });
  });

  /** Returns the ports that Node's processes listen on, and whether each is limited to loopback. */
  function openPorts() {
    const sockets = cluster.hosts.run('first', 'ss', '-Hltnp').matchAll(/(\S+):(\d+) .*users:\(\("([^"]*)"/g);
    return [...sockets]
      .filter(([, , , program]) => !/^(sshd|python|pt_)/.test(program!))
      .map(([, host, port]) => ({ port, isLocal: host === '127.0.0.1' }));
  }

  /** Runs the visitor on a host, and returns what it has received from each address. */
  async function visit(host: string, userHome: string, addresses: readonly string[], ...key: string[]) {
    const [enter, ...args] = [...cluster.hosts.on(host), process.execPath, visitor, addresses.join(), ...key];
    const { stdout } = await promisify(execFile)(enter, args, { env: environmentOf(userHome) });
    return JSON.parse(stdout);
  }

  test.each(Object.entries(listeners))('%s admits nobody else', async (name, { start, ports, key }) => {
    mkdirSync(home());
    const owner = cluster.hosts.spawn('first', ['sh', '-c', start], { cwd: home(), env: environmentOf(home()) });
    let output = '';
    for (const stream of [owner.stdout!, owner.stderr!]) stream.on('data', (chunk) => (output += chunk));
    // The launcher's agent holds a peer's port until the peer starts.
    const hasStarted = async () => name !== 'murmur launch' || (await cluster.journals())[0]!.includes('"listening"');
    await until(async () => owner.exitCode !== null || ((await hasStarted()) && openPorts().length >= ports));
    expect(owner.exitCode, output).toBeNull();
    const open = openPorts();
    const pages = open.filter(({ port }) => port === '9400' || port === '6007');
    const peers = open.filter((each) => !pages.includes(each));
    const atHost = (host: string, some: typeof open) => some.map(({ port }) => `${host}:${port}`);
    const stranger = workplace.path('stranger');

    const [remote, local] = await Promise.all([
      visit('second', stranger, atHost(OWNER, open)),
      visit('first', stranger, atHost('127.0.0.1', peers)),
    ]);
    expect(remote).toEqual(open.map(({ isLocal }) => ({ peer: isLocal ? 'closed' : 'turned away', http: null })));
    expect(local).toEqual(peers.map(() => ({ peer: 'turned away', http: null })));
    if (pages.length > 0) {
      const visits: { http: number }[] = await visit('first', stranger, atHost('127.0.0.1', pages));
      expect(visits.map(({ http }) => http)).toEqual(pages.map(() => 401));
    }
    if (pages.some(({ port }) => port === '9400'))
      expect(statSync(`${home()}/.config/murmuration/metrics.token`).mode & 0o777).toBe(0o600);
    if (key === undefined) return;
    expect(statSync(`${home()}/${key}`).mode & 0o777).toBe(0o600);
    const friend = await visit('second', stranger, atHost(OWNER, peers), `${home()}/${key}`);
    expect(friend).toEqual(peers.map(() => ({ peer: 'admitted', http: null })));
  });
});
