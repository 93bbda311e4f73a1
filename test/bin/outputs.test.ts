/** @module-tag slow */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, lstatSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { link, mkdir, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { beforeAll, describe, expect, test } from 'vitest';
import { saveWeights } from '../../loop/client/model-file.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { encodeContainer } from '../../trainer/formats/mur/encode-container.ts';
import { topologyOf } from '../../trainer/models/zoo.ts';
import { builtModule, withoutProgress } from '../end-to-end/built-murmur.ts';
import { Workplace } from '../end-to-end/workplace.ts';
import { writeDigits } from '../support/digits-folder.ts';
import { trainedContainer } from '../support/trained-container.ts';
import { npyBytes } from '../trainer/data/arrays/npy-bytes.ts';
import { murmurInProcess } from './in-process.ts';

const workplace = new Workplace();
const read = (name: string) => readFileSync(workplace.path(name), 'latin1');

beforeAll(async () => {
  const dataset = digitsDataset({ seed: 1, train: 200, test: 100 });
  const container = await trainedContainer(topologyOf('mlp-100').topology, dataset, 10);
  await workplace.write('model.mur', encodeContainer(container));
  await writeDigits(workplace.path('idx'), dataset);
  await workplace.write('x.npy', npyBytes('|u1', [2, 28, 28], new Uint8Array(2 * 28 * 28).fill(200)));
  const values = Float32Array.from({ length: 1000 }, (_, index) => Math.sin(index));
  const tensor = { name: 'w', shape: [1000], outputAxis: 'first', read: async () => values };
  await saveWeights(workplace.path('own.mur'), [tensor as never], { fingerprint: '', grids: {} });
});

/** Runs a bash line in which `murmur` is the built command. */
async function shell(line: string): Promise<{ status: number; stderr: string }> {
  const script = `set -o pipefail; murmur() { "${process.execPath}" "${builtModule}" "$@"; }; ${line}`;
  const child = spawn('bash', ['-c', script], { cwd: workplace.folder, stdio: ['ignore', 'ignore', 'pipe'] });
  const [stderr, [status]] = await Promise.all([text(child.stderr), once(child, 'close')]);
  return { status, stderr: withoutProgress(stderr) };
}

function contentsIn(folder: string): string[] {
  const names = readdirSync(workplace.path(folder), { recursive: true, encoding: 'utf8' });
  const files = names.map((name) => join(folder, name)).filter((name) => statSync(workplace.path(name)).isFile());
  return files.map(read);
}

/** Each command line, and the files that it writes. `OUT` stands for a folder. */
const writers = [
  { line: 'export model.mur --to safetensors --out OUT/a', files: ['a'], input: 'model.mur' },
  { line: 'export model.mur --to tfjs --out OUT', files: ['weights.bin', 'model.json'], input: 'model.mur' },
  { line: 'export own.mur --to safetensors --out OUT/a', files: ['a'], input: 'own.mur' },
  { line: 'shrink model.mur --data idx --loss 50 --out OUT/a', files: ['a'], input: 'model.mur' },
  { line: 'plan small.mjs --out OUT/a', files: ['a'], input: 'small.mjs' },
];

describe.each(writers.map((writer, index) => ({ ...writer, index })))('$line', ({ line, files, input, index }) => {
  const into = async (name: string) => {
    const folder = `${name}-${index}`;
    await mkdir(workplace.path(folder));
    const args = line.replace('OUT', folder).split(' ');
    // A script must be loaded by a process of its own.
    const run = () => (input.endsWith('.mjs') ? workplace.run(...args) : murmurInProcess(args, workplace.folder));
    return { folder, args, run, paths: files.map((file) => join(folder, file)) };
  };

  test('keeps the files that it replaces, and leaves them in place if it fails', async () => {
    const { folder, args, run, paths } = await into('kept');
    for (const path of paths) await workplace.write(path, `my ${path}`);
    const failed = await shell(`ulimit -f 1; murmur ${args.join(' ')}`);
    expect(failed).toEqual({ status: 2, stderr: expect.stringMatching(/^murmur: --out: cannot write .*EFBIG.*\n$/) });
    expect(paths.map(read)).toEqual(paths.map((path) => `my ${path}`));
    expect((await run()).status).toBe(0);
    for (const path of paths) {
      expect(read(path)).not.toBe(`my ${path}`);
      expect(contentsIn(folder)).toContain(`my ${path}`);
    }
  });

  test('refuses to replace its input', async () => {
    const { run, paths } = await into('input');
    await (index % 2 === 0 ? link : symlink)(workplace.path(input), workplace.path(paths.at(-1)!));
    const before = read(input);
    expect(await run()).toMatchObject({ status: 2, stderr: expect.stringMatching(/would replace the input/) });
    expect([read(input), read(paths.at(-1)!)]).toEqual([before, before]);
  });
});

test("a script backs up another script's file and an earlier run's final model, but not its own saves", async () => {
  await mkdir(workplace.path('saved'));
  const path = await workplace.write('saved/a.mur', 'earlier');
  const kept = ['earlier'];
  let weight = 0;
  const tensor = { name: 'w', shape: [1], outputAxis: 'first', read: async () => Float32Array.of(weight++) };
  for (const final of ['0123456789abcdef', 'fedcba9876543210']) {
    for (const fingerprint of ['', '', final, final])
      await saveWeights(path, [tensor as never], { fingerprint, grids: {} });
    kept.push(read('saved/a.mur'));
  }
  expect(contentsIn('saved').sort()).toEqual(kept.sort());
});

describe.runIf(process.platform === 'linux')('standard output', () => {
  const failure = (cause: string) => ({
    status: 1,
    stderr: expect.stringMatching(new RegExp(`^murmur: cannot write to standard output \\(${cause}.*\\n$`)),
  });

  test.each(['--help', 'inspect model.mur --json', 'predict model.mur x.npy --csv'])(
    'on a full disk fails murmur %s',
    async (line) => {
      expect(await shell(`murmur ${line} > /dev/full`)).toEqual(failure('ENOSPC: the disk is full'));
    },
  );

  test('fails a command whose only write is cut short', async () => {
    expect(await shell('ulimit -f 1; murmur --help > short.txt')).toEqual(failure('EFBIG'));
  });

  test('on a full disk does not stop a run', async () => {
    const line = 'murmur run small.mjs --mode simulated --peers 1 --out full > /dev/full';
    expect(await shell(line)).toEqual(failure('ENOSPC'));
    const folder = join('full', readdirSync(workplace.path('full'))[0]!);
    expect(JSON.parse(read(join(folder, 'summary.json')))).toMatchObject({ converged: true });
    expect(existsSync(workplace.path(join(folder, 'replicas/0.mur')))).toBe(true);
  });

  test('that is a closed pipe causes no message', async () => {
    expect(await shell('exec > >(true); wait $!; murmur list')).toEqual({ status: 1, stderr: '' });
  });

  test('is no output file, and neither is a pipe', async () => {
    await symlink('/proc/self/fd/1', workplace.path('stdout'));
    for (const out of ['stdout > redirected', 'fifo']) {
      const { status, stderr } = await shell(
        `rm -f fifo; mkfifo fifo; murmur export own.mur --to safetensors --out ${out}`,
      );
      expect([status, stderr]).toEqual([2, expect.stringMatching(/a device, a pipe or a standard stream/)]);
    }
    expect(lstatSync(workplace.path('stdout')).isSymbolicLink()).toBe(true);
    expect(lstatSync(workplace.path('fifo')).isFIFO()).toBe(true);
  });
});
