import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ScriptInputs } from '../../../loop/compare/inputs.ts';

const previous = process.cwd();
let root: string;

function write(name: string, text = `changed ${name}`): void {
  mkdirSync(dirname(join(root, name)), { recursive: true });
  writeFileSync(join(root, name), text);
}
const inputs = (strategy = 'adaptive') =>
  new ScriptInputs(
    { command: ['sh', '../project/train.sh', '--data=../named'], strategy, parameters: {} },
    'runs/compare',
  );
const fingerprint = () => JSON.stringify(inputs().fingerprint);

beforeEach(() => {
  root = realpathSync(mkdtempSync(join(tmpdir(), 'murmur-inputs-')));
  write('project/train.sh', `cat '${root}/quoted/rows.csv' $TOY_RATE`);
  for (const name of ['work/runs/compare/run', 'work/rows.csv', 'quoted/rows.csv', 'named/rows.csv']) write(name, '1');
  process.chdir(join(root, 'work'));
});
afterEach(() => {
  process.chdir(previous);
  vi.unstubAllEnvs();
  rmSync(root, { recursive: true });
});

test.each([
  ['project/train.sh', true],
  ['project/beside.csv', true],
  ['work/rows.csv', true],
  ['named/rows.csv', true],
  ['quoted/rows.csv', true],
  ['library/model.py', true],
  ['work/runs/compare/run', false],
  ['work/.git/index', false],
  ['work/slurm-1.out', false],
  ['elsewhere/rows.csv', false],
])('a change of %s is noticed: %s', (name, isNoticed) => {
  vi.stubEnv('PYTHONPATH', join(root, 'library'));
  const before = fingerprint();
  write(name);
  expect(fingerprint() !== before).toBe(isNoticed);
});

test.each([
  ['TOY_RATE', true],
  ['TOY_OTHER', false],
  ['CUDA_LAUNCH_BLOCKING', true],
  ['CUDA_VISIBLE_DEVICES', false],
])('a change of the variable %s is noticed: %s', (name, isNoticed) => {
  const before = fingerprint();
  vi.stubEnv(name, '2');
  expect(fingerprint() !== before).toBe(isNoticed);
});

test("a change of a strategy's file is noticed, wherever it is", () => {
  write('elsewhere/demo.py', '1');
  const before = JSON.stringify(inputs('../elsewhere/demo.py').fingerprint);
  write('elsewhere/demo.py');
  expect(JSON.stringify(inputs('../elsewhere/demo.py').fingerprint)).not.toBe(before);
});

test('what a run saves is no input, until something else changes it', async () => {
  const [before, run] = [fingerprint(), inputs()];
  await run.watch(async () => write('work/model.pt', 'weights'));
  expect([run.hasOutputs, run.haveChanged, fingerprint()]).toEqual([true, false, before]);
  write('work/model.pt');
  expect(fingerprint()).not.toBe(before);
});

test('an input that is edited during a run is noticed', async () => {
  const run = inputs();
  await run.watch(async () => write('work/rows.csv'));
  expect(run.haveChanged).toBe(true);
});
