/** @module-tag root */

import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { beforeAll, test } from 'vitest';
import { Hosts } from '../../runner/local/hosts.ts';
import { dataCacheFolder } from '../../src/system/cache-folder.ts';
import { openContainer } from '../../trainer/machine/container-file.ts';
import type { Summary } from '../../trainer/results/trainer-summary.ts';
import { describeOnHosts } from '../support/hosts.ts';
import { BuiltMurmur, builtModule } from './built-murmur.ts';
import { createSshKeys, hasSsh, LOGIN, RUNS, sshCommand, startSshd } from './sshd.ts';
import { Workplace } from './workplace.ts';

const ADDRESSES = { launcher: ['10.0.0.1'], healthy: ['10.0.0.2'], lost: ['10.0.0.3'] };
/** The stages run concurrently, since they mostly wait for timeouts. */
const TIMEOUT_MS = 600_000;

const MURMUR = `XDG_CACHE_HOME=${dirname(dataCacheFolder())} ${process.execPath} ${builtModule}`;
/** A host cuts its own link, so that the moment is exact. Packets then vanish, and no connection is reset. */
const CUT = 'ip link set dev eth0 down';
const cutInTraining = `case $SSH_ORIGINAL_COMMAND in *'unpack'*'swarm.key'*)
  { until grep -qs '"type":"evaluation"' $RUNS/*/*.journal; do sleep 0.05; done; ${CUT}; } </dev/null >/dev/null 2>&1 & ;;
  esac; ${LOGIN}`;
const cutBeforePeer = `case $SSH_ORIGINAL_COMMAND in *unpack\\ ????start.json*) ${CUT};; esac; ${LOGIN}`;
const cutInFetch = `${LOGIN} | { n=-9999; while IFS= read -r line; do
  case $line in *' file '*) n=0;; *' data '*) n=$((n + 1)); [ $n = 3 ] && sleep 1 && ${CUT};; esac; printf '%s\\n' "$line"; done; }`;

const stages = [
  { stage: 'before the setup', login: LOGIN, isCutAtStart: true, started: false, trained: false },
  { stage: 'during the upload', login: `{ dd bs=1 count=200; ${CUT}; } | ${LOGIN}`, started: false, trained: false },
  { stage: 'while the peers meet', login: cutBeforePeer, started: true, trained: false },
  { stage: 'during training', login: cutInTraining, started: true, trained: true },
  { stage: 'in the middle of the fetch', login: cutInFetch, started: true, trained: true, saved: true },
];

const workplace = new Workplace();

function startLaunch(hosts: Hosts, hostFile: string, murmur: string, out: string): BuiltMurmur {
  const ssh = sshCommand(workplace, hosts);
  const flags = ['--hosts', hostFile, '--ssh', ssh, '--murmur', murmur, '--timeout', '20', '--out', out];
  return new BuiltMurmur(['launch', 'manifest.json', '--json', ...flags], workplace.folder);
}

async function filesIn(folder: string): Promise<string[]> {
  return existsSync(folder) ? readdir(folder, { recursive: true }) : [];
}

describeOnHosts('murmur launch over OpenSSH with a greeting', () => {
  beforeAll(async () => {
    if (!hasSsh) return;
    await createSshKeys(workplace);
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
      await startSshd(workplace, hosts, 'healthy', folder, LOGIN);
      await startSshd(workplace, hosts, 'lost', folder, login);
      if (isCutAtStart) hosts.run('lost', ...CUT.split(' '));

      const out = join(folder, 'runs');
      const launch = startLaunch(hosts, 'hosts', MURMUR, out);
      onTestFinished(() => launch.destroy());
      const { status, stdout, stderr } = await launch.ended;

      // One of two peers is no majority, unless the other had finished when its link was cut.
      const isCutOff = trained && (JSON.parse(stdout) as Summary).peers[0]!.cutOff;
      expect(isCutOff ? [4] : trained ? [0, 3] : [1], stderr).toContain(status);
      expect(stderr).toContain('root@10.0.0.3:2222');
      expect(await filesIn(join(folder, 'healthy', RUNS)), stderr).toEqual([]);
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
      const [remaining] = new RegExp(`${folder}/lost/${RUNS}/murmuration-[\\w-]+`).exec(stderr) ?? [];
      expect(remaining, stderr).toBeDefined();
      if (saved) await openContainer(`${remaining}/replicas/1.mur`);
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
        for (const host of ['healthy', 'hung']) await startSshd(workplace, hosts, host, folder, LOGIN);
        await workplace.write('hosts6', 'root@[fd00::2]:2222\nroot@[fd00::3]:2222\n');
        const script = `printf Loading; ${MURMUR} "$@"; [ $RANK = 0 ] || kill -STOP $$`;
        const wrapper = await workplace.write('hanging-murmur', script);
        const out = join(folder, 'runs');
        const launch = startLaunch(hosts, 'hosts6', `sh ${wrapper}`, out);
        onTestFinished(() => launch.destroy());
        const { stdout, stderr } = await launch.ended;

        expect(stderr).toContain('[1] on root@[fd00::3]:2222 has printed nothing for 40 s');
        const summary = JSON.parse(stdout) as Summary;
        expect(summary.fingerprintsEqual).toBe(true);
        expect(summary.peers.map(({ file }) => file)).toEqual(['replicas/0.mur', 'replicas/1.mur']);
        expect(await filesIn(join(folder, 'healthy', RUNS))).toEqual([]);
        expect(await filesIn(join(folder, 'hung', RUNS))).toEqual([]);
      },
    );
});
