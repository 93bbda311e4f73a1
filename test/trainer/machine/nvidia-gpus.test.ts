import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { visibleGpus } from '../../../runner/local/machine-shares.ts';
import { assignedGpu, GPU_PROCESSES_VARIABLE } from '../../../runner/local/nvidia-gpus.ts';
import { maxMicroBatchSize } from '../../../trainer/compute/memory-needs.ts';
import { setTensorFlowEnvironment } from '../../../trainer/machine/tensorflow-home.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { transformer } from '../../../trainer/models/transformer.ts';

const A100 = 'NVIDIA A100-SXM4-80GB, 8.0, 81920';
const DISPLAY = 'NVIDIA DGX Display, 7.5, 4096';
const GIB = 2 ** 30;

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-gpus-'));
  const library = join(folder, 'gpu/node_modules/@tensorflow/tfjs-node-gpu');
  mkdirSync(library, { recursive: true });
  writeFileSync(join(library, 'index.js'), '');
  vi.stubEnv('PATH', `${folder}${delimiter}${process.env['PATH']}`);
  vi.stubEnv('MURMUR_TENSORFLOW', folder);
  for (const name of ['CUDA_VISIBLE_DEVICES', 'CUDA_DEVICE_ORDER', 'SLURM_GPUS_ON_NODE', GPU_PROCESSES_VARIABLE])
    vi.stubEnv(name, undefined);
});

afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true });
});

/** Installs an `nvidia-smi` that reports these cards, whose UUIDs are GPU-0, GPU-1 and so on. */
function install(cards: readonly string[], instances = ''): void {
  const listing = cards.map((card, index) => `GPU ${index}: ${card.split(',')[0]} (UUID: GPU-${index})`).join('\n');
  const script = `#!/bin/sh\nif [ "$1" = -L ]; then echo '${listing}\n${instances}'; else echo '${cards.join('\n')}'; fi\n`;
  writeFileSync(join(folder, 'nvidia-smi'), script, { mode: 0o755 });
}

/** Returns the GPU of each process, and the memory that it may use in GiB. */
function assignments(processes: number): string[] {
  return Array.from({ length: processes }, (_, rank) => {
    const restore = setTensorFlowEnvironment(rank, processes);
    const assignment = `${process.env['CUDA_VISIBLE_DEVICES']} ${Math.round(assignedGpu()!.memoryBytes / GIB)}`;
    restore();
    return assignment;
  });
}

test('no peer gets the display card, and those that share a card divide its memory', () => {
  install([A100, A100, A100, DISPLAY, A100]);
  expect(assignments(4)).toEqual(['GPU-0 80', 'GPU-1 80', 'GPU-2 80', 'GPU-4 80']);
  expect(assignments(5)).toEqual(['GPU-0 40', 'GPU-1 80', 'GPU-2 80', 'GPU-4 80', 'GPU-0 40']);
  expect(visibleGpus({})).toEqual(['GPU-0', 'GPU-1', 'GPU-2', 'GPU-4']);
});

test('the trainer skips a card that TensorFlow does not support, and takes the largest first', () => {
  install(['Quadro K6000, 3.5, 12288', 'NVIDIA GeForce RTX 3060, 8.6, 12288', 'NVIDIA GeForce RTX 4090, 8.9, 24564']);
  expect(assignments(2)).toEqual(['GPU-2 24', 'GPU-1 12']);
});

test("a user's choice of a card holds, in CUDA's order", () => {
  install([DISPLAY, A100]);
  vi.stubEnv('CUDA_VISIBLE_DEVICES', '1');
  expect(assignments(1)).toEqual(['1 4']);
  vi.stubEnv('CUDA_DEVICE_ORDER', 'PCI_BUS_ID');
  expect(assignments(2)).toEqual(['1 40', '1 40']);
  vi.stubEnv('SLURM_GPUS_ON_NODE', '2');
  expect(assignments(2)).toEqual(['1 80', '1 80']);
});

test('a MIG instance in a container has the memory in its name', () => {
  install(['NVIDIA A100-SXM4-80GB, 8.0, [Insufficient Permissions]'], '  MIG 3g.40gb Device 0: (UUID: MIG-a)');
  expect(assignments(1)).toEqual(['MIG-a 37']);
});

test.each([
  [{ vocabulary: 50_257, context: 1024, width: 384, heads: 6, blocks: 6 }, 41],
  [{ vocabulary: 65, context: 2048, width: 128, heads: 4, blocks: 4 }, 127],
])('no tensor of a part reaches 2^31 entries on a large card: %j', (sizes, samples) => {
  install([A100]);
  expect(maxMicroBatchSize('tensorflow-gpu', modelSpecOf(transformer(sizes).toJSON()))).toBe(samples);
});
