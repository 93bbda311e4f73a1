/** @module-tag slow */
import { readdir, readFile, rm } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { beforeAll, expect, test } from 'vitest';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
const LOOPBACK = ['--listen', '127.0.0.1:0', '--json', '--threads', '1'];
const inCheckout = (path: string) => fileURLToPath(new URL(`../../${path}`, import.meta.url));
const blocksOf = async (page: string, language: string) =>
  (await readFile(inCheckout(`docs/${page}`), 'utf8'))
    .split(`\`\`\`${language}\n`)
    .slice(1)
    .map((text) => text.split('```')[0]!);
const sets = (...assignments: string[]) => assignments.flatMap((each) => ['--set', each]);
const FEW = sets('data.train=1000', 'data.test=300');
const SMALL = [...FEW, ...sets('model=pooled-mlp-64')];
/** Own pruners and quantizers apply only to large tensors. */
const PRUNABLE = [...FEW, ...sets('model=mlp-64')];

let strategy: string;
beforeAll(async () => {
  const blocks = await blocksOf('guides/own-methods.md', 'ts');
  strategy = blocks[0]!;
  await workplace.write('snip.ts', blocks[1]!);
  await workplace.run('key', 'swarm.key');
});

async function ran(out: string, ...args: string[]) {
  const { status, stdout, stderr } = await workplace.run('run', ...args, '--json', '--out', out);
  expect(status, stderr).toBe(0);
  const [name] = await readdir(workplace.path(out));
  return { summary: JSON.parse(stdout), folder: `${out}/${name}`, stderr };
}

test('the example sign-sgd reaches its target', async () => {
  const { summary } = await ran('sign-sgd', inCheckout('examples/methods/sign-sgd.ts'), '--peers=2');
  expect(summary).toMatchObject({ converged: true, fingerprintsEqual: true });
});

test('a pruner and a quantizer give model files that open without them, and repeat to the bit', async () => {
  const short = sets('limits.epochs=2', 'evaluation.everySamples=1000');
  const { summary, folder } = await ran('snip', 'snip.ts', '--mode=simulated', '--peers=2', ...PRUNABLE, ...short);
  expect(summary.peers[0].replica).toBe('density 0.2, snip, 8 levels, quantiles');
  expect((await workplace.run('run', folder)).stdout).toContain('equal to the bit');
  for (const name of await readdir(workplace.path(folder)))
    if (name.startsWith('methods-')) await rm(workplace.path(`${folder}/${name}`));
  expect(await workplace.run('inspect', `${folder}/replicas/0.mur`)).toMatchObject({ status: 0 });
  expect(await workplace.run('report', `${folder}/events.jsonl`, `--run=${folder}/manifest.json`)).toMatchObject({
    status: 0,
  });
  expect(await workplace.run('run', folder)).toMatchObject({ status: 2, stderr: expect.stringContaining('methods-') });
});

test('the parameter of the example pruner changes which weights it keeps', async () => {
  const short = sets('limits.samples=4000', 'evaluation.everySamples=2000');
  const example = [inCheckout('examples/methods/taylor-pruning.ts'), '--peers=1', ...PRUNABLE, ...short];
  const modelOf = async (decay: number) => {
    const { folder, summary } = await ran(
      `taylor-${decay}`,
      ...example,
      ...sets(`compression.parameters.decay=${decay}`),
    );
    expect(summary.peers[0].accuracy).toBeGreaterThan(0.6);
    return readFile(workplace.path(`${folder}/replicas/0.mur`), 'base64');
  };
  expect(await modelOf(0.99)).not.toBe(await modelOf(0.9));
});

test('the tutorial ends with a plot, and only an edited method is trained again', async () => {
  const [scenario = ''] = await blocksOf('tutorials/own-method.md', 'ts');
  const [, command = ''] = await blocksOf('tutorials/own-method.md', 'sh');
  const compare = async (text: string) => {
    await workplace.write('outliers.ts', text);
    const flags = [...SMALL, ...sets('target.value=0.3'), '--peers=2', '--lengths=1', '--no-tune', '--jobs=1'];
    const { stdout } = await workplace.run(...command.trim().split(' ').slice(1), ...flags);
    const trained = stdout.split('\n').filter((line) => / \(\d+ of \d+/.test(line) && !line.includes('reused'));
    return ['outliers', 'ako'].filter((name) => trained.some((line) => line.includes(name)));
  };
  expect(await compare(scenario)).toEqual(['outliers', 'ako']);
  expect(await readFile(workplace.path('runs/compare-outliers/compare.html'), 'utf8')).toContain('<svg');
  expect(await compare(`// A comment.\n${scenario}`)).toEqual([]);
  expect(await compare(scenario.replace('>= cutoff', '> cutoff'))).toEqual(['outliers']);
});

test('a mistake on a real peer names the method, the tensor and the line', async () => {
  await workplace.write('wrong.ts', strategy.replace('    return update;', '    return update.missing();'));
  const { status, stderr } = await workplace.run('run', 'wrong.ts', '--peers=1', ...SMALL);
  expect(status).toBe(2);
  expect(stderr).toMatch(/tensor \S+, outerOptimizer of the strategy sparse-diloco threw TypeError.* wrong\.ts:14/);
});

test('real peers need the same code from their own disk, and end with equal weights after a crash', async () => {
  // The method sleeps until the file `returned` exists, so that the run outlasts the crash on a fast machine too.
  const sleep = `if (!process.getBuiltinModule('fs').existsSync('returned'))
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 150);`;
  const method = strategy.replace('return update;', `${sleep} return update;`);
  await workplace.write('method.ts', method);
  const settings = sets('limits.epochs=30', 'exchange.localSteps=2', 'training.learningRate=0.02');
  const plan = ['--peers=3', ...SMALL, ...settings];
  await workplace.run('plan', 'method.ts', ...plan);
  const flags = [...LOOPBACK, '--models=out', '--checkpoint-seconds=1'];
  const peer = (...more: string[]) =>
    workplace.start('peer', '--run=manifest.json', '--key=swarm.key', ...flags, ...more);
  const first = peer('--state=first');
  const join = `--join=${(await first.told('listening')).addresses[0]}`;
  const { stdout: invitation } = await workplace.run('invite', 'manifest.json', '--key=swarm.key', join);
  const invited = (...more: string[]) =>
    workplace.start('join', invitation.trim(), ...flags, '--state=invited', ...more);

  await workplace.write('edited.ts', method.replace('outerRate *', '2 * outerRate *'));
  await workplace.run('plan', 'edited.ts', '--out=edited.json', ...plan);
  const other = await workplace.run('peer', '--run=edited.json', '--key=swarm.key', join, ...LOOPBACK);
  expect(other.stderr).toContain('runs a manifest that differs in exchange');
  expect((await invited().ended).stderr).toContain('peers never send code');
  expect((await invited('--scenario=edited.ts').ended).stderr).toContain('differ from those of the run');

  await workplace.write('copy.ts', `// Another name, and another limit.\n${method.replace('epochs: 10', 'epochs: 3')}`);
  const second = invited('--scenario=copy.ts');
  const crashing = peer('--state=third', join);
  await crashing.told('checkpointed');
  crashing.kill('SIGKILL');
  await crashing.ended;
  const third = peer('--state=third', join);
  await third.told('started');
  await workplace.write('returned', '');
  const ends = await Promise.all([first, second, third].map(({ ended }) => ended));
  expect(ends.map(({ status }) => status)).toEqual([0, 0, 0]);
  expect(third.event('restored')).toBeDefined();
  const models = await Promise.all([0, 1, 2].map((shard) => readFile(workplace.path(`out/${shard}.mur`), 'base64')));
  expect(new Set(models).size).toBe(1);
});
