/** @module-tag slow */
import { execFile } from 'node:child_process';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';

const exec = promisify(execFile);
const examples = fileURLToPath(new URL('../../examples', import.meta.url));
const tsx = pathToFileURL(createRequire(import.meta.url).resolve('tsx')).href;

const outputs: Record<string, RegExp> = {
  'table.ts': /^accuracy: (1|0\.9\d*)\npredictions: apple, lime, lemon\n$/,
  'image-folder.ts': /^accuracy: (1|0\.9\d*)\npredictions: vertical, horizontal\n$/,
  'text.ts': /^(\d+ samples: loss [\d.]+\n)+the quick brown fox jumps over the lazy dog\.\n$/,
  'two-peers.ts': /^converged: true\naccuracy: 0\.[7-9]\d*\n$/,
  'own-loop.ts': /^2\.0 -3\.0 0\.5 1\.0 -1\.0 4\.0 1\.5\n$/,
  'custom-learner.ts': /^(2 -3 0\.5 1 -1 4 0 1\.5\n){4}$/,
  'compare.ts': /^one-machine: [\d.]+ s\nadaptive: [\d.]+ s\n$/,
  'compressed-replicas.ts': /^dense: accuracy 0\.[89].*\n(density .*: accuracy 0\.[89]\d*, \d{4,5} bytes\n){2}$/,
};

for (const [name, output] of Object.entries(outputs)) {
  test(`${name} runs in an empty folder`, () => expectOutput(name, output));
}

async function expectOutput(name: string, output: RegExp): Promise<void> {
  const cwd = await mkdtemp(join(tmpdir(), 'murmur-example-'));
  onTestFinished(() => rm(cwd, { recursive: true }));
  // The README starts this one with tsx. Node strips the types of the others, which is faster.
  const flags = name === 'table.ts' ? ['--import', tsx] : [];
  const { stdout, stderr } = await exec(process.execPath, [...flags, join(examples, name)], { cwd });
  expect(stdout).toMatch(output);
  expect(stderr).toMatch(name === 'own-loop.ts' ? /^murmuration: joined .*\nmurmuration: finished .*\n$/ : /^$/);
}

test('every example is tested and listed in the README', async () => {
  const names = (await readdir(examples)).filter((name) => name.endsWith('.ts'));
  expect(names.sort()).toEqual(Object.keys(outputs).sort());
  const readme = await readFile(join(examples, 'README.md'), 'utf8');
  for (const name of names) expect(readme).toContain(`(${name})`);
});

test('the examples pass tsc --strict against the built type declarations', async () => {
  const { stdout } = await exec('npx', ['tsc', '-p', examples], { cwd: examples }).catch((error) => error);
  expect(stdout).toBe('');
});
