/** @module-tag slow */
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, readFile } from 'node:fs/promises';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { compare, run } from '../../api/index.ts';
import { BuiltMurmur, until, wholeLines } from './built-murmur.ts';
import { Workplace } from './workplace.ts';

const entry = new URL('../../dist/api/swarm.js', import.meta.url).href;
const workplace = new Workplace();
const node = process.execPath;

/** Random coordinate descent on a quadratic. The parts can use `swarm`, `fs`, `w`, `loss`, `noise` and `length`. */
function script({
  start = '',
  options = '',
  optimum = '1',
  score = 'await swarm.log({ loss: loss() })',
  end = '',
} = {}) {
  return `
import fs from 'node:fs';
import { joinSwarm } from '${entry}';

const w = new Float32Array(256);
const length = Number(process.argv[2] ?? 60);
${start}
const swarm = await joinSwarm({ tensors: { w }, ${options} });
let state = 1 + 7919 * swarm.shard + 104729 * Number(process.env.MURMUR_SEED ?? 0);
const noise = () => (state = (state * 48271) % 2147483647) / 2 ** 30 - 1;
const optimum = (i) => ${optimum};
const loss = () => w.reduce((sum, value, i) => sum + (optimum(i) - value) ** 2, 0) / w.length;
for (let step = 1; step <= length; step++) {
  for (let i = 0; i < w.length; i++) if (noise() > 0.9) w[i] += 0.4 * (optimum(i) - w[i]);
  await swarm.step();
  ${score};
}
await swarm.finish();
${end}`;
}

let projects = 0;

/** Returns a function that compares a script in a folder of its own. */
async function project(files: Record<string, string>) {
  const name = `project-${projects++}`;
  await mkdir(workplace.path(name));
  for (const [file, text] of Object.entries(files)) await workplace.write(`${name}/${file}`, text);
  const folder = workplace.path(name);
  const start = (flags: string[], ...args: string[]) => {
    const common = ['compare', '--peers=2', '--steps=300ms', '--target=loss=0.3', '--json'];
    const started = new BuiltMurmur([...common, ...flags, '--', node, 'train.mjs', ...args], folder);
    onTestFinished(() => started.destroy());
    return started;
  };
  const compareWith = async (flags: string[], ...args: string[]) => {
    const ended = await start(flags, ...args).ended;
    expect(ended.stdout, ended.stderr).not.toBe('');
    return { ...JSON.parse(ended.stdout), reused: ended.stderr.match(/reused from/g)?.length ?? 0 };
  };
  return Object.assign(compareWith, { folder: name, start });
}

test('a plain case gets a plain answer, its runs are reused until an input changes, and its own seed is noticed', async () => {
  const start = "fs.readFileSync('rows.csv'); process.env.MURMUR_SEED = '7';";
  const compareWith = await project({
    'train.mjs': script({ start, end: "fs.writeFileSync('model.bin', w);" }),
    'rows.csv': '1',
  });
  expect(await compareWith([])).toMatchObject({ outcome: 'pays', command: null, warnings: [], reused: 0 });
  expect(await compareWith(['--target=loss=0.4'])).toMatchObject({ target: { value: 0.4 }, reused: 2 });
  await workplace.write(`${compareWith.folder}/rows.csv`, '2');
  expect(await compareWith(['--seeds=2'])).toMatchObject({
    reused: 0,
    warnings: [expect.stringContaining('seed the script with MURMUR_SEED')],
  });
});

describe('two simultaneous commands', () => {
  /** Each run saves a file and logs its size. It then waits for go-<size>.log. */
  const gated = `if (step === 1 && swarm.shard === 0) {
      fs.writeFileSync('checkpoint-' + process.pid, '');
      fs.appendFileSync('starts.log', swarm.peers + '\\n');
      while (!fs.existsSync('go-' + swarm.peers + '.log')) await new Promise((done) => setTimeout(done, 20));
    }
    await swarm.log({ loss: loss() })`;

  /** Starts a second command while the first is in its first run, and returns once both are in a run. */
  async function startBoth() {
    const compareWith = await project({ 'train.mjs': script({ score: gated }) });
    const log = workplace.path(`${compareWith.folder}/starts.log`);
    const starts = () => (existsSync(log) ? wholeLines(readFileSync(log, 'utf8')).map(Number) : []);
    const first = compareWith.start(['--seeds=1']);
    await until(() => starts().length === 1);
    const second = compareWith.start(['--seeds=1']);
    await until(() => starts().length === 2);
    const release = (peers: number) => workplace.write(`${compareWith.folder}/go-${peers}.log`, '');
    return { compareWith, first, second, starts, release };
  }
  const madeBy = ({ stderr }: BuiltMurmur) => stderr.match(/^running .*/gm);

  test('divide the runs, and give the same result', async () => {
    const { first, second, starts, release } = await startBoth();
    await Promise.all([release(1), release(2)]);
    await Promise.all([first.ended, second.ended]);
    expect([madeBy(first), madeBy(second)]).toEqual([['running one machine, seed 1'], ['running 2 peers, seed 1']]);
    expect(starts()).toEqual([1, 2]);
    expect(JSON.parse(first.stdout)).toMatchObject({ outcome: 'pays' });
    expect(second.stdout).toBe(first.stdout);
  });

  test('take over the run of one that is killed', async () => {
    const { compareWith, first, second, starts, release } = await startBoth();
    await release(2);
    await until(() => second.stderr.includes('(1 of 2'));
    await first.destroy();
    await release(1);
    const result = JSON.parse((await second.ended).stdout);
    expect(madeBy(second)).toEqual(['running 2 peers, seed 1', 'running one machine, seed 1']);
    expect(await compareWith(['--seeds=1'])).toEqual({ ...result, outcome: 'pays', reused: 2 });
    expect(starts()).toEqual([1, 2, 1]);
  });
});

test('the search of lengths gives a verdict, although epochs end at other times', async () => {
  const byEpoch = 'if (step % (length / swarm.peers) === 0) await swarm.log({ loss: loss() })';
  const compareWith = await project({
    'train.mjs': script({ score: byEpoch, end: 'await swarm.log({ loss: loss() });' }),
  });
  const { outcome, rows } = await compareWith(['--seeds=1'], '{length}');
  expect([outcome, rows]).toMatchObject(['pays', [{ lengths: [38] }, { lengths: [22] }]]);
  expect(rows[1].seconds.mean).toBeGreaterThan(22 * 0.3);
});

test('a range is tuned with a seed of its own, and a second command reuses the trials', async () => {
  const text = script({ score: '', end: 'await swarm.log({ loss: loss() });' }).replace('0.4 *', 'process.argv[3] *');
  const compareWith = await project({ 'train.mjs': text });
  const set = ['--set=parameters.rate=0.1..0.4', '--set=one-machine:parameters.rate=0.4'];
  const flags = [...set, '--trials=3', '--seeds=1', '--lengths=20'];
  const first = await compareWith(flags, '{length}', '{rate}');
  expect(first.rows).toMatchObject([
    { parameters: { 'parameters.rate': 0.4 }, tuning: null },
    { parameters: { 'parameters.rate': 0.8 }, tuning: { trials: 3, widened: { 'parameters.rate': [0.1, 0.8] } } },
  ]);
  const trials = await readFile(workplace.path(`${compareWith.folder}/runs/compare-train/trials.csv`), 'utf8');
  expect(trials).toMatch(/,parameters.rate\n(.*,1000001,\d,false,.*\n){2}.*,3,true,.*,0.8\n$/);
  expect(await compareWith(flags, '{length}', '{rate}')).toEqual({ ...first, reused: 5 });
});

test("sites with their own data need a pooled score, and then a baseline with all sites' data", async () => {
  const pooled = 'if (step % 2 === 0) await swarm.evaluate(() => ({ loss: loss() }), { weight: 100 })';
  const own = 'await swarm.log({ own: loss() });';
  const sites = script({ optimum: '1 + swarm.shard / 20', score: `${pooled}; ${own}`, end: own });
  const compareWith = await project({ 'train.mjs': sites, 'all.mjs': script({ score: pooled }) });
  expect((await compareWith(['--target=own<=0.3'])).reasons).toContain('SCORES_NOT_POOLED');
  expect(await compareWith([])).toMatchObject({
    reasons: ['DATA_DIFFERS'],
    command: expect.stringContaining('--baseline'),
  });
  const { outcome, notes, verdict } = await compareWith([`--baseline="${node}" all.mjs`]);
  expect([outcome, notes], verdict).toEqual([
    'pays',
    expect.arrayContaining([expect.stringMatching(/^One machine ran .*all.mjs/)]),
  ]);
});

describe('the scores of one pair of runs', () => {
  const score = `await swarm.log({
    loss: swarm.peers > 1 && step > 8 ? NaN : loss(),
    lucky: loss() + 0.6 * Math.sin(step * step),
    ce: loss(),
    top1: 1 - loss(),
    ...(step % (length / swarm.peers) === 0 && { by_epoch: loss() }),
  })`;
  let compareWith: Awaited<ReturnType<typeof project>>;
  const read = (name: string) => readFile(workplace.path(`${compareWith.folder}/${name}`), 'utf8');
  beforeAll(async () => {
    compareWith = await project({ 'train.mjs': script({ score, end: 'await swarm.log({ by_epoch: loss() });' }) });
  });

  test('lucky batches do not decide', async () => {
    const { systems, warnings } = await compareWith(['--target=lucky<=0.3', '--fresh']);
    expect(warnings).toContainEqual(expect.stringContaining('lucky is noisy'));
    const lucky = JSON.parse(await read(systems[0].runs[0].reportFile.replace('report.html', 'summary.json')));
    expect(systems[0].timeToTargetSeconds).toBeGreaterThan(2 * lucky.timeToTargetSeconds);
  });

  test('epochs that end at other times give no verdict', async () => {
    expect(await compareWith(['--target=by_epoch<=0.3'])).toMatchObject({
      outcome: 'cannot-tell',
      reasons: ['SCORES_SPARSE'],
    });
  });

  test('a guessed direction is announced, and needs the runs to confirm it', async () => {
    expect(await compareWith(['--target=ce=0.3'])).toMatchObject({
      reasons: ['DIRECTION_UNKNOWN'],
      command: expect.stringContaining("--target 'ce<=0.3'"),
    });
    expect(await compareWith(['--target=top1=0.7'])).toMatchObject({
      outcome: 'pays',
      warnings: [expect.stringContaining('higher is assumed to be better')],
    });
  });

  test('a swarm whose scores become NaN does not pay', async () => {
    const { outcome, warnings } = await compareWith([]);
    expect([outcome, warnings]).toEqual(['does-not-pay', [expect.stringContaining('may have diverged')]]);
    expect(await read('runs/compare-train/compare.html')).toContain('may have diverged');
  });
});

test.each([
  ['passes its step', "step: fs.existsSync('last') ? 60 : undefined"],
  ['loads only the weights', ''],
])('a script that resumes a checkpoint and %s gets no verdict', async (_, options) => {
  const start = "if (fs.existsSync('last')) w.set(JSON.parse(fs.readFileSync('last', 'utf8')));";
  const text = script({ start, options, end: "fs.writeFileSync('last', JSON.stringify([...w]));" });
  const compareWith = await project({ 'train.mjs': text });
  expect(await compareWith([])).toMatchObject({ outcome: 'cannot-tell', reasons: ['RUN_RESUMED'] });
});

test('the script and the baseline are each timed with the work before a log, and a length may end before its first validation', async () => {
  const log = 'await swarm.log(step % 20 === 0 ? { loss: loss() } : { other: 1 })';
  const busy = (ms: number) => script({ score: `await new Promise((done) => setTimeout(done, ${ms})); ${log}` });
  const { folder: name } = await project({ 'train.mjs': busy(10), 'all.mjs': busy(30) });
  const flags = [
    '--peers=2',
    '--target=loss=0.9',
    '--lengths=15,20',
    '--seeds=1',
    `--baseline="${node}" all.mjs {length}`,
    '--json',
  ];
  const { stdout } = await new BuiltMurmur(
    ['compare', ...flags, '--', node, 'train.mjs', '{length}'],
    workplace.path(name),
  ).ended;
  const { simulation, notes, rows } = JSON.parse(stdout);
  expect(rows).toMatchObject([{ lengths: [20] }, { lengths: [20] }]);
  expect(simulation.stepMs).toBeGreaterThanOrEqual(9);
  expect(Number(/each of its steps took ([\d.]+) ms/.exec(notes.join())![1])).toBeGreaterThanOrEqual(29);
});

test('the library runs and compares a scenario with a command', async () => {
  const { folder: name } = await project({ 'train.mjs': script() });
  const command = [node, workplace.path(`${name}/train.mjs`)];
  const scenario = { command, peers: 2, target: { metric: 'loss', value: 0.3 }, simulation: { step: { ms: 300 } } };
  const out = workplace.path('library');
  const summary = await run(scenario, { out });
  const [result] = await compare(scenario, { out });
  expect([summary.converged, result!.outcome]).toEqual([true, 'pays']);
  expect(result!.systems[1]!.timeToTargetSeconds).toBe(summary.timeToTargetSeconds);
});
