import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import * as cli from '../../bin/commands.ts';
import { explain } from '../../bin/exit-status.ts';
import { programFor } from '../../bin/program.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { resolveScenario } from '../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../trainer/resolver/manifest.ts';
import { MAX_MANIFEST_BYTES } from '../../trainer/run/manifest-file.ts';
import { murmur } from './murmur.ts';

let folder: string;
const listen = ['--listen', '/ip4/127.0.0.1/tcp/0'];

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-bin-'));
  const definition = { name: 'small', model: 'mlp-100', peers: 2, target: { value: 0.9 }, limits: { samples: 1000 } };
  const manifest = await manifestOf(resolveScenario(definition), '/');
  const files: Record<string, string> = {
    'manifest.json': JSON.stringify(manifest),
    'wrong.json': JSON.stringify({ ...manifest, training: { ...manifest.training, batchSize: -1 } }),
    'unknown.json': JSON.stringify({ ...manifest, sede: 1 }),
    'text.json': 'not json',
    'large.json': ' '.repeat(MAX_MANIFEST_BYTES + 1),
    'throws.mjs': 'throw new Error("out of luck\\nand more")',
    'nothing.mjs': 'export const here = 1',
    'invalid.mjs': `import { defineScenario } from 'murmuration'; export default defineScenario({ name: 'a b' })`,
    'scenario.txt': 'text',
    'broken.mur': 'murmur of another kind',
  };
  await mkdir(join(folder, 'empty'));
  for (const [name, content] of Object.entries(files)) await writeFile(join(folder, name), content);
});
afterAll(() => rm(folder, { recursive: true }));

/** Runs the command in this process, and returns the error line and exit status that it would report. */
async function refusal(args: readonly string[]) {
  try {
    await (await programFor(args, cli.commands, cli.examples)).parseAsync(args, { from: 'user' });
  } catch (error) {
    return explain(error);
  }
  throw new Error(`murmur ${args.join(' ')} was accepted`);
}

describe('bad input is rejected with status 2 and one line that names the field and the fix:', () => {
  test.each<[string[], RegExp]>([
    [[], /no command given/],
    [['run'], /missing required argument 'name\|file'/],
    [['run', 'quickstart', '--sed', '1'], /unknown option '--sed' \(Did you mean .*--seed/],
    [['run', 'quickstart', '--seed', '1.5'], /^--seed: expected an integer .*got "1.5"/],
    [['run', 'quickstart', '--peers', '0'], /^--peers: expected an integer from 1/],
    [['run', 'quickstart', '--backend', 'abacus'], /^--backend: expected one of .*got "abacus"/],
    [['run', 'quickstart', '--mode', 'dreamt'], /^mode: expected one of "real", "simulated", got "dreamt"/],
    [
      ['run', 'quickstart', '--mode', 'simulated', '--processes', '2'],
      /^--processes: a simulated run always uses one process/,
    ],
    [['run', 'quickstart', '--set', 'exchange.localSteps=0'], /^exchange.localSteps: expected an integer/],
    [['run', 'quickstart', '--set', 'exchange.localstep=1'], /did you mean exchange.localSteps\?/],
    [['run', 'quickstart', '--set', 'data.path=empty'], /^data.path: the digits data set is generated/],
    [['run', 'mnist-skewed', '--set', 'data.path=absent'], /^data.path: no data set found at .*absent/],
    [['run', 'quickstar'], /neither a built-in scenario nor a file; did you mean quickstart\?/],
    [['run', 'FOLDER/scenario.txt'], /is not a script; give a .ts/],
    [['run', 'quickstart', '--out', 'FOLDER/text.json'], /^--out: cannot create a folder/],
    [['inspect'], /missing required argument 'file.mur'/],
    [
      ['inspect', 'FOLDER/absent.mur'],
      /absent.mur: file: cannot be read \(ENOENT\); pass the path of a readable .mur file/,
    ],
    [['inspect', 'FOLDER/empty'], /empty: file: cannot be read \(EISDIR\)/],
    [['inspect', 'FOLDER/broken.mur'], /broken.mur: version: is 109, but only 2 to 4 are supported/],
    [['evaluate', 'FOLDER/broken.mur', '--data', 'digits'], /broken.mur: version/],
    [['evaluate', 'FOLDER/broken.mur'], /required option '--data <folder>' not specified/],
    [['export', 'FOLDER/broken.mur', '--to', 'tfjs', '--out', 'FOLDER/new'], /broken.mur: version/],
    [
      ['export', 'FOLDER/broken.mur', '--to', 'coreml', '--out', 'FOLDER/new'],
      /Allowed choices are onnx, safetensors, compressed-tensors, tfjs/,
    ],
    [['plan', 'quickstart', '--out', 'FOLDER/text.json/a'], /^--out: cannot write/],
    [
      ['report', 'FOLDER/absent', '--run', 'FOLDER/manifest.json'],
      /absent: cannot be read \(ENOENT\); pass the output of murmur peer/,
    ],
    [['report', 'FOLDER/text.json', '--run', 'FOLDER/manifest.json'], /text.json: contains no peer events/],
    [['setup'], /missing required argument 'what'/],
    [['setup', 'torch'], /'torch' is invalid .* Allowed choices are tensorflow/],
    [['peer', ...listen], /required option '--run <manifest.json>' not specified/],
    [['peer', '--run', 'FOLDER/manifest.json'], /^--listen: no address was given and no launcher was detected/],
    [
      ['peer', '--run', 'FOLDER/manifest.json', '--listen', 'here'],
      /^--listen: expected host:port, a WebSocket URL or a multiaddr, got "here"/,
    ],
    [
      ['peer', '--run', 'FOLDER/manifest.json', ...listen, '--join', '7'],
      /^--join: expected host:port, a WebSocket URL or a multiaddr/,
    ],
    [['peer', '--run', 'FOLDER/manifest.json', ...listen, '--shard', '2'], /^--shard: the run has shards 0 to 1/],
    [
      ['peer', '--run', 'FOLDER/manifest.json', ...listen, '--data', '.'],
      /^--data: the digits data set is generated .*; remove this option/,
    ],
    [['peer', '--run', 'FOLDER/absent.json', ...listen], /^--run: cannot read .*absent.json \(ENOENT\)/],
    [['peer', '--run', 'FOLDER/empty', ...listen], /^--run: cannot read .*empty \(EISDIR\)/],
    [['peer', '--run', 'FOLDER/text.json', ...listen], /^--run: .*text.json is not JSON/],
    [['peer', '--run', 'FOLDER/large.json', ...listen], /^--run: .*large.json is larger than \d+ bytes/],
    [
      ['peer', '--run', 'FOLDER/wrong.json', ...listen],
      /^training.batchSize: .*got -1; correct training.batchSize in .*wrong/,
    ],
    [['peer', '--run', 'FOLDER/unknown.json', ...listen], /^sede: unknown in .*unknown.json; did you mean seed\?/],
  ])('murmur %j', async (args, message) => {
    const { status, line } = await refusal(args.map((arg) => arg.replace('FOLDER', folder)));
    expect(line).toMatch(message);
    expect(line).toMatch(/^[^\n]+; [^\n]+$/);
    expect(status).toBe(2);
  });
});

describe('the process exits with status 2 and one line:', () => {
  test.each<[string[], RegExp]>([
    [['fly'], /^murmur: unknown command 'fly'; see murmur --help\n$/],
    [
      ['run', 'throws.mjs'],
      /^murmur: scenario throws.mjs: failed to load: out of luck \(throws.mjs:1:7\); fix the script\n$/,
    ],
    [['run', 'nothing.mjs'], /nothing.mjs: has no default export; add: .*\n$/],
    [['run', 'invalid.mjs'], /^murmur: name: expected a name of at most 64 lowercase letters.*\n$/],
  ])('murmur %j', async (args, message) => {
    const { status, stdout, stderr } = await murmur(args, folder);
    expect({ status, stdout }).toEqual({ status: 2, stdout: '' });
    expect(stderr).toMatch(message);
  });
});

test('MURMUR_DEBUG=1 adds the stack', async () => {
  const { status, stderr } = await murmur(['run', 'quickstar'], folder, { MURMUR_DEBUG: '1' });
  expect(status).toBe(2);
  expect(stderr).toMatch(/\n\s+at /);
});

test('--version, --help and list print to standard output', async () => {
  const { version } = JSON.parse(await readFile(new URL('../../package.json', import.meta.url), 'utf8'));
  expect(await murmur(['--version'])).toEqual({ status: 0, stdout: `${version}\n`, stderr: '' });
  const help = await murmur(['run', '--help']);
  expect(help).toMatchObject({ status: 0, stderr: '' });
  expect(help.stdout).toContain('--set <path=value>');
  const list = await murmur(['list']);
  expect(list).toMatchObject({ status: 0, stderr: '' });
  for (const name of ['quickstart', 'mnist-lenet-300-100', 'mnist-skewed']) {
    expect(list.stdout).toMatch(new RegExp(`^${name} +\\S`, 'm'));
  }
});

test('a runtime failure has status 1, bad input has status 2, and a bug prints one line', () => {
  const died = new MurmurError({ code: 'PEER_FAILED', peer: '1', problem: 'died', hint: 'look' });
  expect(explain(died)).toEqual({ line: 'peer 1: died; look', status: 1 });
  const taken = new MurmurError({
    code: 'ADDRESS_UNAVAILABLE',
    address: '/a',
    problem: 'in use',
    hint: 'take another',
  });
  expect(explain(taken)).toEqual({ line: '--listen /a: in use; take another', status: 2 });
  expect(explain(new TypeError('x is not a function\nat y'))).toEqual({ line: 'x is not a function', status: 1 });
  expect(explain('text')).toEqual({ line: 'text', status: 1 });
});
