/** @module-tag python */
import { spawnSync } from 'node:child_process';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { systemClock } from '../../src/system/system-clock.ts';
import { externalRun } from '../../trainer/compare/external/external-run.ts';
import { writeJob } from '../../trainer/compare/external/job.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { Minibatches } from '../../trainer/data/sampling/minibatches.ts';
import { peerShard, sampleRandom } from '../../trainer/learner/peer-shard.ts';
import { modelSpecOf } from '../../trainer/models/model-spec.ts';
import { openData } from '../../trainer/resolver/data.ts';
import { resolveScenario } from '../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../trainer/resolver/manifest.ts';

const python = process.env['MURMUR_PYTHON'] ?? 'python3';
const hasTorch = spawnSync(python, ['-c', 'import torch']).status === 0;
const external = fileURLToPath(new URL('../../trainer/compare/external', import.meta.url));

/** A script that prints the initial loss of a process's first minibatches, using the model and data of `train.py`. */
const losses = `
import json, sys
from pathlib import Path
sys.path.insert(0, sys.argv[1])
import train, torch
folder = Path(sys.argv[2])
job = json.loads((folder / "job.json").read_text())
inputs, labels = train.split(folder, "train", job["train"], job["sampleShape"])
order = train.integers(folder / "order-1.i32", job["steps"] * job["batch"]).long().view(-1, job["batch"])
model = train.Chain(folder, job)
print(json.dumps([train.F.cross_entropy(model(inputs[batch]), labels[batch]).item() for batch in order[:15]]))
`;

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-job-'));
});
afterAll(() => rm(folder, { recursive: true }));

function scenarioOf(model: string) {
  return resolveScenario({
    name: 'small',
    peers: 3,
    model,
    data: { kind: 'digits', train: 300, test: 50 },
    training: { batchSize: 8, learningRate: 0.1, schedule: 'linear' },
    target: { value: 0.9 },
    limits: { samples: 1200 },
  });
}

describe.skipIf(!hasTorch)('the PyTorch baseline', () => {
  test('starts from the same weights and samples as the peers', async () => {
    const manifest = await manifestOf(scenarioOf('lenet-5'), folder);
    await writeJob(folder, manifest, { system: 'ddp', addresses: ['127.0.0.1'] });
    const { status, stdout, stderr } = spawnSync(python, ['-c', losses, external, folder], { encoding: 'utf8' });
    expect([status, stderr]).toEqual([0, '']);

    const dataset = await openData(manifest.data, manifest.seed);
    const minibatches = new Minibatches(
      dataset,
      peerShard(dataset, manifest, 1).indices,
      8,
      sampleRandom(manifest.seed, 1),
    );
    const { layout } = modelSpecOf(manifest.model.topology);
    const start = new Float32Array((await readFile(join(folder, 'start.f32'))).buffer.slice(0, 4 * layout.size));
    const compute = await createCompute({ topology: manifest.model.topology, backend: 'wasm' });
    const gradient = new Float32Array(layout.size);
    // Cover more than one epoch, because each epoch has a different order.
    for (const theirs of JSON.parse(stdout) as number[]) {
      expect(await compute.gradient(start, minibatches.next(), gradient)).toBeCloseTo(theirs, 4);
    }
  });
});

test.skipIf(!hasTorch)(
  'PowerSGD trains a model over 1 MB, which DDP would split into several buckets by default',
  async () => {
    const manifest = await manifestOf(scenarioOf('lenet-5'), folder);
    const init = { system: 'powersgd', manifest, folder, places: null, sentBy: null } as const;
    const measures = await externalRun({ clock: systemClock, interrupt: new AbortController().signal }, init);
    expect(measures!.finalScore).toBeGreaterThan(0);
  },
);

test('rejects unsupported models and tasks', async () => {
  const write = async (change: object) => {
    const manifest = { ...(await manifestOf(scenarioOf('mlp-100'), folder)), ...change };
    return writeJob(folder, manifest, { system: 'ddp', addresses: [] });
  };
  const field = (name: string) => ({ failure: { code: 'CONFIG_INVALID', field: name } });
  const model = { name: 'forked', topology: { class_name: 'Functional', config: { layers: [] } } };
  await expect(write({ model })).rejects.toMatchObject(field('model'));
  await expect(write({ task: { name: 'regression' } })).rejects.toMatchObject(field('task'));
});
