/** @module-tag root */
import { existsSync } from 'node:fs';
import { readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { PYTHON } from '../run/python.ts';
import { CHECKOUT } from '../support/checkout.ts';
import { describeOnHosts } from '../support/hosts.ts';
import { until } from './built-murmur.ts';
import { Cluster, eventsIn } from './cluster.ts';
import { Workplace } from './workplace.ts';

const SCRIPT = `
import gc
gc.disable()  # PyTorch imports faster.
import os, pathlib, sys, time, murmuration, torch

torch.manual_seed(0)
points = torch.randn(256, 16)
labels = (points @ torch.randn(16, 10)).argmax(1)
model = torch.nn.Linear(16, 10)
optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
shard = os.environ["MURMUR_SHARD"]
try:
    with murmuration.join(model, optimizer) as swarm:
        first = swarm.steps
        print("begins at", first, sys.argv[1:], os.environ["NOTE"])
        while not os.path.exists("enough"):
            batch = torch.randint(256, (16 + swarm.shard,))
            optimizer.zero_grad()
            torch.nn.functional.cross_entropy(model(points[batch]), labels[batch]).backward()
            optimizer.step()
            if swarm.steps > first + 20:
                pathlib.Path(f"trains-{shard}").touch()
            time.sleep(0.05)
    swarm.log(loss=torch.nn.functional.cross_entropy(model(points), labels))
finally:
    torch.save(model.state_dict(), f"final-{shard}.pt")
`;

const workplace = new Workplace();
const exists = (name: string) => existsSync(workplace.path(name));

describeOnHosts('murmur launch of a PyTorch script', () => {
  const cluster = new Cluster(workplace, 2);
  const allTrain = async () => {
    await until(() => [0, 1].every((shard) => exists(`trains-${shard}`)));
    for (const shard of [0, 1]) await rm(workplace.path(`trains-${shard}`));
  };

  test('saves on Ctrl-C, resumes with the printed command, and then needs no launcher', async () => {
    await workplace.write('my train.py', SCRIPT);
    const variables = { PYTHONPATH: join(CHECKOUT, 'python/src'), NOTE: `it's "$5"`, OMP_NUM_THREADS: '1' };
    const flags = Object.entries(variables).flatMap(([name, value]) => ['--env', `${name}=${value}`]);
    const first = cluster.launch(...flags, '--', PYTHON, 'my train.py', '$a "b"');
    await allTrain();
    first.interruptGroup();
    const stopped = await first.ended;
    expect([stopped.status, stopped.stdout]).toEqual([
      1,
      expect.stringContaining(`[1] begins at 0 ['$a "b"'] it's "$5"`),
    ]);
    expect([0, 1].map((shard) => exists(`final-${shard}.pt`))).toEqual([true, true]);
    await cluster.idle();

    for (const shard of [0, 1]) await rm(workplace.path(`trains-${shard}`), { force: true });
    const second = cluster.resume(stopped, variables);
    await allTrain();
    second.kill('SIGKILL');
    await second.ended;
    await workplace.write('enough', '');
    await cluster.idle();
    const journals = await cluster.journals();

    const { status, stdout, stderr } = await workplace.run('attach', '--json');
    expect(status, stderr).toBe(0);
    // The summary and the events cover both launches.
    const peers = Array(2).fill({ starts: 2, ending: 'finished', finalScores: { loss: expect.any(Number) } });
    expect(JSON.parse(stdout)).toMatchObject({ fingerprint: expect.any(String), peers });
    const run = workplace.path(`runs/${(await readdir(workplace.path('runs'))).sort().at(-1)}`);
    expect(await readFile(`${run}/output-0.log`, 'utf8')).toMatch(/begins at [1-9]\d+ \['\$a "b"'\] it's "\$5"/);
    const [reported, recorded] = await eventsIn(run, journals);
    const earlier = await readFile(`${run}/hosts/earlier.jsonl`, 'utf8');
    expect(reported).toEqual(expect.arrayContaining(recorded));
    expect(reported.length - recorded.length).toBe(earlier.match(/"peer":"12D3/g)!.length);
    for (const host of cluster.names) expect(await cluster.leftOn(host)).toEqual([]);
  });
});
