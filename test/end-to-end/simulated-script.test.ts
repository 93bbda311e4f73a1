/** @module-tag slow */
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { afterEach, expect, test } from 'vitest';
import { until, wholeLines } from './built-murmur.ts';
import { noisyLoop } from './noisy-loop.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
const node = process.execPath;
const read = (name: string) => readFile(workplace.path(name), 'utf8');
const readResult = async (out: string, name: string) =>
  read(`${out}/${(await readdir(workplace.path(out)))[0]}/${name}`);

async function writeScenario(simulation: object, script = noisyLoop()): Promise<string> {
  await mkdir(workplace.path('project'), { recursive: true });
  await workplace.write('project/loop.mjs', script);
  const scenario = { command: [node, 'loop.mjs'], peers: 2, target: { metric: 'loss', value: 0.2 }, simulation };
  return workplace.write('project/scenario.mjs', `export default ${JSON.stringify(scenario)};`);
}

afterEach(async () => {
  if (!existsSync(workplace.path('pids'))) return;
  for (const pid of wholeLines(await read('pids'))) expect(() => process.kill(Number(pid), 0)).toThrow('ESRCH');
  await rm(workplace.path('pids'));
});

test('under every kind of fault, a script ends with one model, and its real speed changes no event', async () => {
  const faults = [
    { kind: 'slow', peer: 0, slowness: 2 },
    { kind: 'disconnect', peer: 0, other: 1 },
    { kind: 'part', peers: [1] },
    { kind: 'part', peers: [] },
    { kind: 'block', from: [0], to: [1] },
    { kind: 'block', from: [], to: [] },
    { kind: 'relink', links: { uplinkMbits: 0.1, jitterMs: 20 } },
    { kind: 'freeze-disk', peer: 1 },
    { kind: 'crash', peer: 1 },
    { kind: 'start', peer: 1 },
    { kind: 'start', peer: 2 },
  ].map((fault, index) => ({ ...fault, atMs: 6000 * (1 + index) }));
  const run = async (out: string, afterStep: string) => {
    const file = await writeScenario({ step: { ms: 1000, spread: 0.1 }, faults }, noisyLoop({ afterStep }));
    const { status, stdout, stderr } = await workplace.run('run', file, '--out', out, '--json');
    expect(status, stderr).toBe(0);
    return { summary: JSON.parse(stdout), events: await readResult(out, 'events.jsonl') };
  };
  const first = await run('first', '');
  expect(first.summary).toMatchObject({ converged: true, fingerprint: expect.any(String) });
  expect(first.summary.peers).toMatchObject(
    [1, 2, 1].map((starts) => ({ starts, ending: 'finished', finalScores: {} })),
  );
  expect(first.events.match(/"happened"/g)).toHaveLength(faults.length);
  expect(await run('second', 'await delay(8 * Math.random());')).toEqual(first);
  expect(await readResult('first', 'report.html')).toMatch(/steps of 1000 ms.*coding time.*charged/s);
});

test('the only peer resumes from its checkpoint, and a fault after the end is reported', async () => {
  const faults = [
    { kind: 'crash', atMs: 90_500, peer: 0 },
    { kind: 'start', atMs: 95_000, peer: 0 },
    { kind: 'crash', atMs: 999_000, peer: 0 },
  ];
  const ran = await workplace.run('run', await writeScenario({ faults }), '--peers=1', '--set=simulation.step.ms=1000');
  expect(ran.status, ran.stderr).toBe(0);
  expect(ran.stderr).toMatch(/resumed from \S+ at step [5-9]\d.*the run ended before 1 fault/s);
});

test('without a step time, the script is timed first', async () => {
  const file = await workplace.write('timed.mjs', noisyLoop());
  const { stdout, stderr } = await workplace.run('exec', '--peers=1', '--uplink=1mbit', '--json', '--', node, file);
  const { simulation, peers } = JSON.parse(stdout);
  expect(stderr).toContain(`a step takes ${simulation.step.ms} ms here`);
  expect(peers).toMatchObject([{ starts: 1, samples: 100 }]);
});

test.each([
  ['is a success', 30_000, { status: 0 }],
  [
    'fails if the other had data of its own and hardly trained',
    9_000,
    { status: 1, stdout: expect.stringContaining('lacks the data of shard 0') },
  ],
])('a run that one peer survives %s', async (_, atMs, expected) => {
  const file = await writeScenario({ step: { ms: 1000 }, faults: [{ kind: 'crash', atMs, peer: 0 }] });
  expect(await workplace.run('run', file)).toMatchObject(expected);
});

test.each([
  [
    'joins two swarms',
    noisyLoop({ afterStep: 'await joinSwarm({ name: "other", tensors: { v: w.slice() } });' }),
    ['--peers=1'],
    1,
    /only one swarm at a time/,
  ],
  [
    'crashes',
    noisyLoop({ afterStep: 'if (swarm.shard && swarm.steps > 9) process.exit(7);' }),
    [],
    1,
    /\[1\] exited with status 7; see/,
  ],
  ['fails before it joins', 'process.exit(5)', [], 1, /\[0\].*status 5 before training started/],
  ['never joins', '', [], 2, /exited without joining.*must call murmuration.join/],
  ['hangs before it joins', 'setInterval(() => {}, 99)', ['--timeout=1'], 1, /has not joined the swarm after 1 s/],
  [
    'hangs in a step',
    noisyLoop({ afterStep: 'await delay(1e8);' }),
    ['--peers=1', '--timeout=15'],
    1,
    /has not taken a step or finished after 15 s/,
  ],
  [
    'is too large',
    `const kept = Buffer.alloc(2 ** 29, 1); ${noisyLoop()} kept.at(0)`,
    ['--peers=1024'],
    2,
    /would need about .* simulate at most \d+ peers/,
  ],
])('a script that %s gets a clear error', async (_, script, flags, status, message) => {
  const file = await workplace.write('faulty.mjs', script);
  const ran = await workplace.run('exec', '--peers=2', '--step=1s', ...flags, '--', node, file);
  expect(ran).toMatchObject({ status, stderr: expect.stringMatching(message) });
});

test('an interrupt ends a script that hangs in a step, and still writes the report', async () => {
  const afterStep = "if (swarm.steps > 9) { fs.writeFileSync('hangs', ''); await delay(1e8); }";
  const file = await workplace.write('hanging.mjs', noisyLoop({ afterStep }));
  const running = workplace.start('exec', '--peers=2', '--step=1s', '--', node, file);
  await until(() => existsSync(workplace.path('hangs')));
  running.kill('SIGINT');
  const { status, stdout, stderr } = await running.ended;
  expect([status, stdout, stderr]).toEqual([
    1,
    expect.stringContaining('report.html'),
    expect.stringContaining('interrupted'),
  ]);
});

test('murmur compare plots one machine beside a swarm on each link', async () => {
  const file = await workplace.write('compared.mjs', noisyLoop());
  const flags = ['--peers=2', '--links=10kbit,1gbit', '--steps=20ms', '--target=loss=0.2', '--out=compared', '--json'];
  const ran = await workplace.run('compare', ...flags, '--', node, file);
  expect(ran.status, ran.stderr).toBe(0);
  const { systems, simulation, verdict } = JSON.parse(ran.stdout);
  expect(systems).toMatchObject(['one machine', '2 peers at 10kbit', '2 peers at 1gbit'].map((name) => ({ name })));
  const summaryOf = async (index: number) =>
    JSON.parse(await read(systems[index].runs[0].reportFile.replace('report.html', 'summary.json')));
  const [alone, slow, fast] = await Promise.all([0, 1, 2].map(summaryOf));
  expect(1000 * systems[0].timeToTargetSeconds).toBeCloseTo(alone.samplesToTarget * simulation.stepMs, 1);
  expect([slow, fast].map((run) => run.simulation.links.uplinkMbits)).toEqual([0.01, 1000]);
  expect(slow.peers[0].bytesSent / slow.trainingSeconds).toBeLessThan(fast.peers[0].bytesSent / fast.trainingSeconds);
  expect(ran.stderr).toContain(verdict);
  expect(await readResult('compared', 'compare.html')).toMatch(/Time to target.*<svg.*2 peers at 10kbit/s);
});

test.each([
  [['compare', '--strategies=adaptive,ako'], /--strategies: "ako" is neither a strategy for a script/],
  [['plan'], /needs a scenario of the built-in trainer/],
  [['run', '--backend=wasm'], /--backend: applies only to the built-in trainer/],
  [['run', '--set=target.metric=gap'], /target.better: is needed/],
])('murmur %j is refused for a script', async (args, message) => {
  expect(await workplace.run(...args, await writeScenario({}))).toMatchObject({
    status: 2,
    stderr: expect.stringMatching(message),
  });
});
