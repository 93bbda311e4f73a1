/** @module-tag native */
import { execFileSync } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { encodeContainer } from '../../trainer/formats/mur/encode-container.ts';
import { modelSpecOf } from '../../trainer/models/model-spec.ts';
import { murmur } from '../bin/murmur.ts';
import { writeDigits } from '../support/digits-folder.ts';
import { trainedContainer } from '../support/trained-container.ts';

const source = fileURLToPath(new URL('./evaluate.c', import.meta.url));
const dataset = digitsDataset({ seed: 3, train: 2000, test: 2000 });
const dense = (units: number, activation = 'linear') => ({ class_name: 'Dense', config: { units, activation } });
const convolution = (filters: number) => ({ class_name: 'Conv2D', config: { filters, kernel_size: 5 } });
const pooling = { class_name: 'MaxPooling2D', config: {} };
const input = (...shape: number[]) => ({
  class_name: 'InputLayer',
  config: { batch_input_shape: [null, ...shape] },
});

/** Small versions of LeNet-300-100 and LeNet-5. */
const models = {
  'dense layers': [input(784), dense(30, 'relu'), dense(20, 'relu'), dense(10)],
  convolutions: [
    input(28, 28, 1),
    convolution(4),
    pooling,
    convolution(8),
    pooling,
    { class_name: 'Flatten', config: {} },
    dense(20, 'relu'),
    dense(10),
  ],
};

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-interop-'));
  await writeDigits(join(folder, 'idx'), dataset);
});
afterAll(() => rm(folder, { recursive: true }));

/** Compiles the program and returns its path, or null if there is no C compiler. */
function compiled(): string | null {
  const program = join(folder, 'evaluate');
  try {
    execFileSync('cc', ['-O2', '-std=c11', '-o', program, source]);
    return program;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
}

describe('an independent C program gets the same accuracy as murmur evaluate for', () => {
  test.for(Object.entries(models))('%s', async ([name, layers], { skip }) => {
    const program = compiled();
    if (program === null) return skip('there is no C compiler (cc) here');
    const { topology } = modelSpecOf({ class_name: 'Sequential', config: { layers } });
    const container = await trainedContainer(topology, dataset, 150);
    const file = join(folder, `${name}.mur`);
    await writeFile(file, encodeContainer(container));
    const told = await murmur(['evaluate', file, '--data', 'idx', '--json'], folder);
    const exported = await murmur(['export', file, '--to', 'safetensors', '--out', `${name}.safetensors`], folder);
    expect([told.stderr, exported.stderr]).toEqual(['', '']);
    const files = [`${name}.safetensors`, 'idx/t10k-images-idx3-ubyte', 'idx/t10k-labels-idx1-ubyte'];
    const accuracy = Number(execFileSync(program, files, { cwd: folder, encoding: 'utf8' }));
    expect(accuracy).toBeGreaterThan(0.5);
    expect(Math.abs(accuracy - JSON.parse(told.stdout).accuracy)).toBeLessThanOrEqual(0.0005);
  });
});
