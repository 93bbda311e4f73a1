/** @module-tag slow */
import { cp, mkdir, readFile, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { beforeAll, beforeEach, expect, test } from 'vitest';
import { exitStatus } from '../../bin/exit-status.ts';
import { dataCacheFolder } from '../../src/system/cache-folder.ts';
import { builtModule } from './built-murmur.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();

/** Each host is a home folder on this machine. A file NAME.down makes it unreachable. */
beforeAll(async () => {
  const homes = workplace.path('homes');
  await workplace.write(
    'connect',
    `[ -e ${homes}/$3.down ] && { echo "connect to host $3: No route to host" >&2; exit 255; }
    mkdir -p ${homes}/$3; cd ${homes}/$3; exec env -u XDG_STATE_HOME HOME=${homes}/$3 XDG_CACHE_HOME=${dirname(dataCacheFolder())} sh -c "$4"`,
  );
});
beforeEach(async () => {
  for (const name of ['homes', 'runs']) await rm(workplace.path(name), { recursive: true, force: true });
  await mkdir(workplace.path('homes'));
});

async function launchOn(hosts: string, ...args: string[]) {
  await workplace.write('hosts', hosts.replaceAll(' ', '\n'));
  const connection = ['--hosts=hosts', '--ssh=sh connect', `--murmur=${process.execPath} ${builtModule}`];
  return workplace.run('launch', ...connection, '--json', ...args);
}

/** The scenario with a target out of reach. */
const upTo = (samples: number) => ['small.mjs', '--peers=2', '--set=target.value=1', `--set=limits.samples=${samples}`];

let stopped: { folder: string; samples: number } | undefined;

/** Stops a run on `a` and `b`. Later calls restore the files that it has left. */
async function stoppedRun(): Promise<{ folder: string; samples: number }> {
  const [from, to] = stopped === undefined ? ['.', 'stopped'] : ['stopped', '.'];
  if (stopped === undefined) {
    const { folder } = JSON.parse((await launchOn('a b', ...upTo(1e9), '--detach')).stdout);
    stopped = { folder, samples: JSON.parse((await workplace.run('stop', '--json')).stdout).trainingSamples };
  }
  for (const name of ['homes', 'runs'])
    await cp(workplace.path(`${from}/${name}`), workplace.path(`${to}/${name}`), {
      recursive: true,
      preserveTimestamps: true,
    });
  return stopped;
}

async function restoredIn(stderr: string): Promise<number> {
  const events = await readFile(workplace.path(`${/launching (\S+);/.exec(stderr)![1]}/events.jsonl`), 'utf8');
  return events.split('"type":"restored"').length - 1;
}

test('a run resumes on other hosts, which get its checkpoints', async () => {
  const { folder, samples } = await stoppedRun();
  const { stdout, stderr } = await launchOn('c d', ...upTo(samples + 2000), `--resume=${folder}`);
  expect(stderr).toContain('copying the checkpoint of peer 1 from b to d');
  expect(await restoredIn(stderr)).toBe(2);
  expect(JSON.parse(stdout)).toMatchObject({ fingerprintsEqual: true, pausesSeconds: [expect.any(Number)] });
});

test('a run resumes without a dead host, once the host file omits it', async () => {
  const { folder, samples } = await stoppedRun();
  await workplace.write('homes/b.down', '');
  await rm(workplace.path('homes/b'), { recursive: true });
  const args = [...upTo(samples + 2000), `--resume=${folder}`];
  expect((await launchOn('a b', ...args)).stderr).toContain('remove it from the host file');
  const { stdout, stderr } = await launchOn('a', ...args);
  expect(stderr).toContain('[1] on a has no checkpoint');
  expect(await restoredIn(stderr)).toBe(1);
  expect(JSON.parse(stdout).fingerprintsEqual).toBe(true);
});

test('with --state, a host keeps the shard whose checkpoint it has', async () => {
  expect((await launchOn('a b', ...upTo(2000), '--state=kept')).stderr).toContain('starts from the beginning');
  const { status, stdout, stderr } = await launchOn('b c', ...upTo(4000), '--state=kept');
  expect(stderr).toContain('[0] on c has no checkpoint');
  expect(status, stderr).toBe(exitStatus.notReached);
  expect(await restoredIn(stderr)).toBe(1);
  expect(JSON.parse(stdout).fingerprintsEqual).toBe(true);
});

test("a host's outdated table is named", async () => {
  const table = (flip: number) =>
    ['a,b,label', ...Array.from({ length: 200 }, (_, k) => `${k % 7},${k % 5},${(k + flip) % 2 ? 'yes' : 'no'}`)].join(
      '\n',
    );
  for (const host of ['a', 'b']) await mkdir(workplace.path(`homes/${host}`));
  for (const [name, flip] of [
    ['t.csv', 0],
    ['homes/a/t.csv', 0],
    ['homes/b/t.csv', 1],
  ] as const)
    await workplace.write(name, table(flip));
  const scenario = { name: 'table', peers: 2, data: { kind: 'table', path: 't.csv' }, limits: { epochs: 1 } };
  await workplace.write('table.mjs', `export default ${JSON.stringify(scenario)};`);
  const { stderr } = await launchOn('a b', 'table.mjs', '--data=t.csv');
  expect(stderr).toMatch(/the data on b is not that of the launcher: \S+b\/t\.csv differs/);
  expect(stderr).not.toContain('the data on a');
});

test('a home folder that cannot be written names XDG_STATE_HOME', async () => {
  await mkdir(workplace.path('homes/b'));
  await workplace.write('homes/b/.local', '');
  expect((await launchOn('a b', ...upTo(2000))).stderr).toContain('export XDG_STATE_HOME');
});
