/** @module-tag slow */
import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { readMetricsToken } from '../../runner/keys/metrics-token.ts';
import { freePort } from '../../runner/local/free-port.ts';
import { until } from './built-murmur.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
const entry = new URL('../../dist/api/swarm.js', import.meta.url).href;

/** A loop that pulls eight weights toward 1. `beforeFinish` runs after the last step. */
const script = (options: string, beforeFinish = '') => `
import { existsSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { joinSwarm } from '${entry}';

const w = new Float32Array(8);
const swarm = await joinSwarm({ tensors: { w }, ${options} });
for (let step = 0; step < 40; step++) {
  for (let i = 0; i < w.length; i++) w[i] += 0.05 * (1 - w[i]);
  await swarm.step();
  await swarm.log({ loss: (1 - w[0]) ** 2, epoch: step });
}
${beforeFinish}
await swarm.finish();
console.log('trained shard', swarm.shard);
`;

test('murmur exec trains copies of a script to equal weights, and murmur report agrees', async () => {
  await workplace.write('train.mjs', script(''));
  const ran = await workplace.run('exec', '--peers', '2', '--target', 'loss=0.5', '--', process.execPath, 'train.mjs');
  expect(ran).toMatchObject({ status: 0, stdout: expect.stringContaining('[1] trained shard 1') });
  expect(ran.stdout).toMatch(/shared weights +equal on all peers/);
  expect(ran.stdout).toMatch(/^warning +shard .* \(SLOWER_THAN_ONE_MACHINE, from peers 0, 1\)$/m);
  const folder = /(runs\S+)report\.html/.exec(ran.stdout)![1]!;
  const summary = JSON.parse(await readFile(workplace.path(`${folder}summary.json`), 'utf8'));
  expect(summary).toMatchObject({ converged: true, backend: 'typescript', peers: [{ samples: 40 }, { samples: 40 }] });
  const reported = await workplace.run('report', `${folder}events.jsonl`, '--target', 'loss=0.5', '--json');
  expect(JSON.parse(reported.stdout)).toEqual(summary);
});

test('murmur exec fails if the copies never finish, because their models differ', async () => {
  await workplace.write('unfinished.mjs', script('', 'process.exit();'));
  const ran = await workplace.run('exec', '--peers', '2', '--', process.execPath, 'unfinished.mjs');
  expect(ran).toMatchObject({ status: 1, stderr: expect.stringContaining('call swarm.finish()') });
  expect(ran.stdout).not.toContain('equal on all peers');
});

test('the metrics port of a training loop serves Prometheus and murmur watch', async () => {
  const port = await freePort();
  const pause = "console.log('paused'); while (!existsSync('resume')) await setTimeout(50);";
  await workplace.write('paused.mjs', script(`metrics: ${port}`, pause));
  const running = workplace.start('exec', '--peers', '1', '--', process.execPath, 'paused.mjs');
  await until(() => running.stdout.includes('paused'));
  const textAt = async (url: string) => (await fetch(url)).text();
  const token = await readMetricsToken();
  const gauge = 'murmuration_logged{shard="0",name="epoch"} 39';
  await until(async () => (await textAt(`http://127.0.0.1:${port}/metrics?token=${token}`)).includes(gauge));
  const watch = workplace.start('watch', `127.0.0.1:${port}`, '--port', '0');
  await until(() => watch.stdout.includes('press Ctrl-C'));
  const content = /http:\S+/.exec(watch.stdout)![0].replace('/?', '/content?');
  const stranger = workplace.startWith({ MURMUR_METRICS_TOKEN: '0'.repeat(32) }, ['watch', `127.0.0.1:${port}`]);
  expect(await stranger.ended).toMatchObject({ status: 2, stderr: expect.stringContaining('has another token') });
  await until(async () => (await textAt(content)).includes('<td>39</td>'));
  await workplace.write('resume', '');
  expect(await running.ended).toMatchObject({ status: 0 });
  await until(async () => (await textAt(content)).includes('has ended'));
});
