/** @module-tag registries */
import { readFile, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { Hosts } from '../../runner/local/hosts.ts';
import { until } from '../end-to-end/built-murmur.ts';
import { Workplace } from '../end-to-end/workplace.ts';
import { PYTHON } from '../run/python.ts';
import { CHECKOUT, copySources } from '../support/checkout.ts';
import { Homes } from '../support/homes.ts';
import { describeOnHosts } from '../support/hosts.ts';
import { type Place, shell, startShell } from '../support/shell.ts';
import { blocksOf, COMMANDS, TUTORIAL_COMMANDS } from './readme.ts';

/** The README's lines, after the definitions that they leave to the user. */
const SCRIPT = `
import gc
gc.disable()  # PyTorch imports faster.
import torch

torch.manual_seed(0)
points = torch.randn(1024, 16)
labels = (points @ torch.randn(16, 10)).argmax(1)
train_loader = torch.utils.data.DataLoader(torch.utils.data.TensorDataset(points, labels), 16, shuffle=True)
model = torch.nn.Linear(16, 10)
optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
epochs = 3

def train(model, loader, optimizer):
    for inputs, targets in loader:
        optimizer.zero_grad()
        torch.nn.functional.cross_entropy(model(inputs), targets).backward()
        optimizer.step()

${blocksOf('diff')[0]!.replaceAll(/^[+ ] /gm, '')}
print(f"final loss {torch.nn.functional.cross_entropy(model(points), labels).item()}")
`;

const workplace = new Workplace();
let place: Place;

beforeAll(async () => {
  const path = `${workplace.path('venv/bin')}:${process.env['PATH']}`;
  place = { cwd: workplace.path('clone'), env: { PATH: path, OMP_NUM_THREADS: '1' } };
  await copySources(place.cwd);
  await symlink(join(CHECKOUT, 'node_modules'), workplace.path('clone/node_modules'));
  await workplace.write('clone/train.py', SCRIPT);
  await shell(`"${PYTHON}" -m venv venv`, { cwd: workplace.folder });
  // Installing PyTorch again would take minutes.
  const packages = "-c 'import site; print(site.getsitepackages()[0])'";
  await shell(`"${PYTHON}" ${packages} > "$(python ${packages})/pytorch.pth"`, place);
  await shell(COMMANDS.pip, place);
  await shell(TUTORIAL_COMMANDS.key, place);
});

function expectOneTrainedModel(output: string, peers: number): void {
  const losses = [...output.matchAll(/final loss ([\d.]+)/g)].map(([, loss]) => Number(loss));
  expect(output).toContain(`shard ${peers - 1} of ${peers}`);
  expect(losses, output).toEqual(Array(peers).fill(losses[0]));
  expect(losses[0]).toBeLessThan(2);
}

test('four copies of the script train one model', async () => {
  expectOneTrainedModel(await shell(COMMANDS.exec, place), 4);
});

test('the tutorial has the commands that these tests run on several machines', async () => {
  const tutorial = await readFile(join(CHECKOUT, 'docs/tutorials/pytorch.md'), 'utf8');
  expect(tutorial.split('\n')).toEqual(expect.arrayContaining(Object.values(TUTORIAL_COMMANDS)));
});

describeOnHosts('the script trains one model', () => {
  const onEach = async (hosts: Hosts, names: readonly string[], command: string) =>
    (await Promise.all(names.map((name) => shell(command, { ...place, prefix: hosts.on(name) })))).join('');

  test('on two machines of a local network', async () => {
    const hosts = await Hosts.start({ a: [], b: [] });
    onTestFinished(() => hosts.close());
    for (const [index, name] of hosts.names.entries()) {
      hosts.run(name, 'ip', 'address', 'add', `192.168.1.${10 + index}/24`, 'dev', 'eth0');
      hosts.run(name, 'ip', 'route', 'add', '224.0.0.0/4', 'dev', 'eth0');
    }
    expectOneTrainedModel(await onEach(hosts, hosts.names, TUTORIAL_COMMANDS.lan), 2);
  });

  test('in two homes that have only an invitation', async () => {
    const homes = await Homes.start(2, 'port-preserving');
    onTestFinished(() => homes.close());
    const server = { ...place, prefix: homes.hosts.on('public0') };
    const relay = startShell(TUTORIAL_COMMANDS.relay, server);
    await until(() => relay.output.includes('listening'));
    await shell(TUTORIAL_COMMANDS.invite.replace('relay.example.org', Homes.PUBLIC[0]), server);
    expectOneTrainedModel(await onEach(homes.hosts, ['home0', 'home1'], TUTORIAL_COMMANDS.invited), 2);
  });
});
