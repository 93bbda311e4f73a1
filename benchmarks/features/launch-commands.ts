import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Hosts } from '../../runner/local/hosts.ts';
import { createSshKeys, LOGIN, sshCommand, startSshd } from '../../test/end-to-end/sshd.ts';
import { type Bench, MURMUR, type Row, SCRIPTS } from './bench.ts';
import { MLPS, MODELS, SCENARIO, scenarioVariables } from './models.ts';

const HOST = '10.0.0.2';
const STEPS = 100;

/** Times the launcher's commands on a virtual host with an ssh server. The host keeps the package from a first launch. */
export async function* launchCommands(bench: Bench): AsyncGenerator<Row> {
  // The path of the agent's socket must be short.
  await using home = await mkdtempDisposable(join(tmpdir(), 'murmur-'));
  const keys = { path: (name: string) => join(home.path, name) };
  const hosts = await Hosts.start({ launcher: ['10.0.0.1'], node: [HOST] });
  try {
    await createSshKeys(keys);
    await startSshd(keys, hosts, 'node', home.path, LOGIN);
    await writeFile(bench.path('hosts'), `root@${HOST}:2222\n`);
    const ssh = sshCommand(keys, hosts);
    const onHosts = ['--hosts=hosts', `--ssh=${ssh}`];
    const overSsh = async (name: string, ...command: string[]) => {
      const { seconds } = await bench.best([...ssh.split(' '), '-p', '2222', `root@${HOST}`, ...command]);
      return { name, seconds };
    };
    const once = async (args: string[], variables?: NodeJS.ProcessEnv) =>
      bench.withoutNodeStart(await bench.run([...MURMUR, ...args], variables));
    const launch = ['launch', SCENARIO, '--peers=2', ...onHosts];
    await once(launch, scenarioVariables(bench, 'small-mlp', 2));

    for (const model of MLPS) {
      const torchrun = [bench.python, '-m', 'torch.distributed.run', '--standalone', '--nproc-per-node=2'];
      const loop = [join(SCRIPTS, 'loop.py'), model, `${STEPS}`, 'ddp'];
      const rival = await overSsh('ssh, torchrun, DDP', 'cd', bench.folder, '&&', ...torchrun, ...loop);
      const ours = await bench.murmur(launch, scenarioVariables(bench, model, 2 * STEPS));
      yield { feature: '`launch`', input: `${MODELS[model]}, 2 × ${STEPS} steps`, ...ours, rival };
    }

    yield { feature: '`attach`', input: '1 host, after the end', ...(await bench.murmur(['attach'])) };

    const input = '1 host';
    await once([...launch, '--detach'], scenarioVariables(bench, 'small-mlp', 10 ** 7));
    yield { feature: '`status`', input, ...(await bench.murmur(['status'])), rival: await overSsh('ssh, `ps`', 'ps') };
    yield { feature: '`fetch`', input, ...(await bench.murmur(['fetch'])) };
    yield { feature: '`stop`', input, ...(await once(['stop'])) };
    const listed = await overSsh('ssh, `du`', 'du', '-s', home.path);
    yield { feature: '`clean`', input, ...(await bench.murmur(['clean', ...onHosts])), rival: listed };
  } finally {
    await hosts.close();
  }
}
