/** @module-tag long */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, test } from 'vitest';
import { Hosts } from '../../runner/local/hosts.ts';
import type { Summary } from '../../runner/summary/summary.ts';
import { openContainer } from '../../trainer/machine/container-file.ts';
import { describeOnHosts } from '../support/hosts.ts';
import { BuiltMurmur, builtModule, until } from './built-murmur.ts';
import { Workplace } from './workplace.ts';

const SSHD = '/usr/sbin/sshd';
const hasSsh = existsSync(SSHD) && spawnSync('ssh', ['-V']).status === 0;
const ADDRESSES = { launcher: ['10.0.0.1'], healthy: ['10.0.0.2'], lost: ['10.0.0.3'] };
/** The stages run concurrently, since they mostly wait for timeouts. */
const TIMEOUT_MS = 600_000;

const MURMUR = `${process.execPath} ${builtModule}`;
const LOGIN = 'sh -c "$SSH_ORIGINAL_COMMAND"';
/** A host cuts its own link, so that the moment is exact. Packets then vanish, and no connection is reset. */
const CUT = 'ip link set dev eth0 down';
const cutAt = (text: string) =>
  `${LOGIN} | while IFS= read -r line; do case $line in *'${text}'*) ${CUT};; esac; printf '%s\\n' "$line"; done`;
const cutBeforePeer = `case $SSH_ORIGINAL_COMMAND in *--listen*) ${CUT};; esac; ${LOGIN}`;
const cutAfterLines = `${LOGIN} | { n=0; while IFS= read -r line; do
  case $line in *' data '*) n=$((n + 1)); [ $n = 3 ] && sleep 1 && ${CUT};; esac; printf '%s\\n' "$line"; done; }`;

const stages = [
  { stage: 'before the setup', login: LOGIN, isCutAtStart: true, started: false, trained: false },
  { stage: 'during the upload', login: `{ dd bs=1 count=200; ${CUT}; } | ${LOGIN}`, started: false, trained: false },
  { stage: 'while the peers meet', login: cutBeforePeer, started: true, trained: false },
  { stage: 'during training', login: cutAt('"evaluation"'), started: true, trained: true },
  { stage: 'at the end', login: cutAt('"finished"'), started: true, trained: true, saved: true },
  { stage: 'in the middle of the fetch', login: cutAfterLines, started: true, trained: true, saved: true },
];

const workplace = new Workplace();

/** Starts an sshd whose logins print a banner without a final newline, and back up every model on the host. */
async function startSshd(hosts: Hosts, host: string, folder: string, login: string): Promise<void> {
  const home = join(folder, host);
  await mkdir(join(home, 'originals'), { recursive: true });
  const script = `export TMPDIR=${home}/tmp
    cp $TMPDIR/*/replicas/*.mur ${home}/originals 2>/dev/null
    printf 'Welcome to ${host}\\nNo mail.'
    ${login}
    printf Goodbye`;
  await writeFile(join(home, 'login'), script);
  const settings = [
    'Port 2222',
    `HostKey ${workplace.path('host')}`,
    `AuthorizedKeysFile ${workplace.path('client.pub')}`,
    'StrictModes no',
    'PasswordAuthentication no',
    'PidFile none',
    `ForceCommand sh ${home}/login`,
  ];
  await writeFile(join(home, 'sshd'), settings.join('\n'));
  const sshd = hosts.spawn(host, [SSHD, '-D', '-e', '-f', join(home, 'sshd')], { stdio: ['ignore', 'ignore', 'pipe'] });
  let log = '';
  sshd.stderr!.on('data', (chunk) => (log += chunk));
  await until(() => log.includes('listening'));
}

function startLaunch(hosts: Hosts, hostFile: string, murmur: string, out: string): BuiltMurmur {
  const options = '-F /dev/null -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR';
  const ssh = `${hosts.on('launcher').join(' ')} ssh ${options} -i ${workplace.path('client')}`;
  const flags = ['--hosts', hostFile, '--ssh', ssh, '--murmur', murmur, '--timeout', '20', '--out', out];
  return new BuiltMurmur(['launch', 'manifest.json', '--json', ...flags], workplace.folder);
}

async function filesIn(folder: string): Promise<string[]> {
  return existsSync(folder) ? readdir(folder, { recursive: true }) : [];
}

describeOnHosts('murmur launch over OpenSSH with a greeting', () => {
  beforeAll(async () => {
    if (!hasSsh) return;
    await mkdir('/run/sshd', { recursive: true });
    for (const key of ['host', 'client']) {
      spawnSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', workplace.path(key)]);
    }
    await workplace.write('hosts', 'root@10.0.0.2:2222\n10.0.0.3 port=2222 username=root\n');
    const plan = ['plan', 'small.mjs', '--peers', '2', '--set', 'limits.samples=6000', '--out', 'manifest.json'];
    await new BuiltMurmur(plan, workplace.folder).ended;
  });

  test.runIf(hasSsh).concurrent.for(stages.map((stage, index) => ({ ...stage, index })))(
    'keeps every model when a host is cut off $stage',
    { timeout: TIMEOUT_MS },
    async ({ index, login, isCutAtStart, started, trained, saved }, { expect, onTestFinished }) => {
      const folder = workplace.path(`stage-${index}`);
      const hosts = await Hosts.start(ADDRESSES);
      onTestFinished(() => hosts.close());
      await startSshd(hosts, 'healthy', folder, LOGIN);
      await startSshd(hosts, 'lost', folder, login);
      if (isCutAtStart) hosts.run('lost', ...CUT.split(' '));

      const out = join(folder, 'runs');
      const launch = startLaunch(hosts, 'hosts', MURMUR, out);
      onTestFinished(() => launch.destroy());
      const { status, stdout, stderr } = await launch.ended;

      expect(trained ? [0, 3] : [1], stderr).toContain(status);
      expect(stderr).toContain('root@10.0.0.3:2222');
      expect(await filesIn(join(folder, 'healthy/tmp')), stderr).toEqual([]);
      const originals = await filesIn(join(folder, 'healthy/originals'));
      const fetched = (await filesIn(out)).filter((file) => /\.mur(\.part)?$/.test(file));
      expect(fetched.map((file) => file.split('/').at(-1))).toEqual(originals);
      for (const file of fetched) {
        const original = await readFile(join(folder, 'healthy/originals/0.mur'));
        expect(original.equals(await readFile(join(out, file)))).toBe(true);
        await openContainer(join(out, file));
      }
      if (trained) {
        expect(originals).toEqual(['0.mur']);
        expect((JSON.parse(stdout) as Summary).peers.map(({ file }) => file)).toEqual(['replicas/0.mur', null]);
      }
      if (!started) return;
      const [, remaining] =
        /peer 2 was not fetched.* remains at (\S+1\.mur) on root@10\.0\.0\.3:2222/.exec(stderr) ?? [];
      expect(remaining, stderr).toContain(join(folder, 'lost/tmp'));
      if (saved) await openContainer(remaining!);
    },
  );

  test
    .runIf(hasSsh)
    .concurrent(
      'ends when a peer hangs, on hosts that have only IPv6 addresses',
      { timeout: TIMEOUT_MS },
      async ({ expect, onTestFinished }) => {
        const folder = workplace.path('hung');
        const hosts = await Hosts.start({ launcher: ['fd00::1'], healthy: ['fd00::2'], hung: ['fd00::3'] });
        onTestFinished(() => hosts.close());
        for (const host of ['healthy', 'hung']) await startSshd(hosts, host, folder, LOGIN);
        await workplace.write('hosts6', 'root@[fd00::2]:2222\nroot@[fd00::3]:2222\n');
        const script = `printf Loading; ${MURMUR} "$@"; [ $RANK = 0 ] || kill -STOP $$`;
        const wrapper = await workplace.write('hanging-murmur', script);
        const out = join(folder, 'runs');
        const launch = startLaunch(hosts, 'hosts6', `sh ${wrapper}`, out);
        onTestFinished(() => launch.destroy());
        const { stdout, stderr } = await launch.ended;

        expect(stderr).toMatch(/peer 2 may not be final \(its peer is still running\).* on root@\[fd00::3\]:2222/);
        const summary = JSON.parse(stdout) as Summary;
        expect(summary.fingerprintsEqual).toBe(true);
        expect(summary.peers.map(({ file }) => file)).toEqual(['replicas/0.mur', 'replicas/1.mur']);
        expect(await filesIn(join(folder, 'healthy/tmp'))).toEqual([]);
        expect((await filesIn(join(folder, 'hung/tmp'))).join()).toContain('replicas/1.mur');
      },
    );
});
