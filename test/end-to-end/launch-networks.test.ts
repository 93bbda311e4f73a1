/** @module-tag root */
import { mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { beforeAll, type TestContext, test } from 'vitest';
import { Hosts } from '../../runner/local/hosts.ts';
import { dataCacheFolder } from '../../src/system/cache-folder.ts';
import { describeOnHosts } from '../support/hosts.ts';
import { BuiltMurmur, until } from './built-murmur.ts';
import { noisyLoop } from './noisy-loop.ts';
import { createSshKeys, LOGIN, startSshd } from './sshd.ts';
import { Workplace } from './workplace.ts';

const ADDRESSES = { launcher: ['10.0.0.1'], a: ['10.0.0.2'], b: ['10.0.0.3'], c: ['10.0.0.4'] };
const ONLY_SSH = `table inet only_ssh { chain input { type filter hook input priority 0; policy drop;
  iif lo accept; ct state established,related accept; tcp dport 2222 accept; }; }`;
const ENVIRONMENT = `export PATH=${dirname(process.execPath)}:/usr/bin:/bin XDG_CACHE_HOME=${dirname(dataCacheFolder())}`;
const LOOP = ['--', 'node', 'loop.mjs'];

const workplace = new Workplace();

/** Starts the hosts `a` and `b` with OpenSSH, and a launcher whose ssh has these settings too. */
async function startLab(
  { task, onTestFinished }: TestContext,
  { settings = '', login = LOGIN, names = ['a', 'b'] } = {},
) {
  const folder = workplace.path(task.id);
  await mkdir(folder);
  const hosts = await Hosts.start(ADDRESSES);
  onTestFinished(() => hosts.close());
  for (const host of ['a', 'b', ...names.filter((name) => name === 'c')])
    await startSshd(workplace, hosts, host, folder, `${ENVIRONMENT}; ${login}`);
  const config = `${settings}
    Host a\n HostName 10.0.0.2\nHost b\n HostName 10.0.0.3\nHost c\n HostName 10.0.0.4
    Host *\n Port 2222\n IdentityFile ${workplace.path('client')}
    StrictHostKeyChecking no\n UserKnownHostsFile /dev/null\n LogLevel ERROR`;
  await workplace.write(`${task.id}/config`, config);
  await workplace.write(`${task.id}/hosts`, names.join('\n'));
  await workplace.write(`${task.id}/loop.mjs`, noisyLoop({ condition: 'swarm.steps < 20' }));
  const start = (...args: string[]) => {
    const started = new BuiltMurmur(args, folder, hosts.on('launcher'));
    onTestFinished(() => started.destroy());
    return started;
  };
  return {
    hosts,
    start,
    launch: (...args: string[]) => start('launch', '--hosts=hosts', `--ssh=ssh -F ${folder}/config`, ...args),
  };
}

describeOnHosts('murmur launch over OpenSSH', () => {
  beforeAll(() => createSshKeys(workplace));

  test.concurrent('names the ports if all are closed, and then trains through the relay that it advises', async (context) => {
    const { hosts, start, launch } = await startLab(context);
    for (const host of ['a', 'b']) hosts.run(host, 'nft', ONLY_SSH);
    const closed = await launch(...LOOP).ended;
    context
      .expect([closed.status, closed.stderr])
      .toEqual([
        2,
        context.expect.stringMatching(
          /cannot connect to each other.* a at TCP port 4001, b at TCP port 4001.*murmur relay.*--relay/,
        ),
      ]);

    context.expect((await start('status').ended).stderr).toContain('cannot connect to each other');

    await start('key', 'swarm.key').ended;
    const relay = start('relay', '--listen=0.0.0.0:4001', '--key=swarm.key');
    await until(() => relay.stdout.includes('listening'));
    const relayed = await launch('--key=swarm.key', '--relay=10.0.0.1:4001', ...LOOP).ended;
    context.expect(relayed.status, relayed.stderr).toBe(0);
  });

  test.concurrent('trains behind one-to-one NATs at the addresses that ssh uses if only the last host is open, and overrides an interactive login', async (context) => {
    const interactive = [
      'RemoteCommand tmux',
      'RequestTTY force',
      'LocalForward 8888 localhost:8888',
      'ExitOnForwardFailure yes',
    ];
    const names = ['a', 'b', 'c'] as const;
    const { hosts, launch } = await startLab(context, { names: [...names], settings: interactive.join('\n') });
    for (const host of ['a', 'b']) hosts.run(host, 'nft', ONLY_SSH);
    for (const [index, host] of names.entries()) {
      const inner = `192.168.${50 + index}.2`;
      const [outer] = ADDRESSES[host];
      hosts.run(host, 'sh', '-ec', `ip address add ${inner} dev eth0; ip address del ${outer}/32 dev eth0`);
      const chain = (hook: string, rule: string) => `chain ${hook} { type nat hook ${hook} priority 0; ${rule}; };`;
      const rules =
        chain('prerouting', `ip daddr ${outer} dnat to ${inner}`) + chain('postrouting', `oif eth0 snat to ${outer}`);
      hosts.run(host, 'nft', `table ip nat { ${rules} }`);
    }
    const { status, stderr } = await launch(...LOOP).ended;
    context.expect(status, stderr).toBe(0);
  });

  test.concurrent('reaches 16 hosts through one jump host', async (context) => {
    const names = Array.from({ length: 16 }, (_, index) => `node${index}`);
    const { launch } = await startLab(context, { names, settings: 'Host node*\n HostName 10.0.0.3\n ProxyJump a' });
    // A command that never joins shows that all agents have started, without the cost of 16 peers.
    const { stderr } = await launch('--', 'true').ended;
    context.expect(stderr).toMatch(/the copy on node\d+ exited without joining/);
    context.expect(stderr).not.toMatch(/Connection|lost|remains/);
  });

  test.concurrent("names logind's setting if a host ends the agent with its session", async (context) => {
    const logout =
      'for each in $(grep -lsa "SESSION=$$$RUNS" /proc/[0-9]*/environ); do kill $(echo $each | tr -dc 0-9); done';
    const { launch } = await startLab(context, { login: `SESSION=$$$RUNS ${LOGIN}; ${logout}` });
    const { status, stderr } = await launch(...LOOP).ended;
    context.expect([status, stderr]).toEqual([1, context.expect.stringContaining('KillUserProcesses')]);
  });
});
