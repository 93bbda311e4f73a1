/** @module-tag slow */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { readMetricsToken } from '../../runner/keys/metrics-token.ts';
import { freePort } from '../../runner/local/free-port.ts';
import { until } from '../end-to-end/built-murmur.ts';
import { Workplace } from '../end-to-end/workplace.ts';
import { testManifest } from '../support/manifest.ts';

const workplace = new Workplace();
const deployed = (name: string) => readFileSync(new URL(`../../deploy/${name}`, import.meta.url), 'utf8');

async function startPeer() {
  const endless = testManifest({ peers: 1, target: { value: 1 }, limits: { samples: 1e9, seconds: 100 } });
  const manifest = await workplace.write('manifest.json', JSON.stringify(endless));
  const port = await freePort();
  const listen = ['--listen', '/ip4/127.0.0.1/tcp/0', '--metrics', `${port}`];
  const peer = workplace.start('peer', '--json', '--run', manifest, ...listen);
  await peer.told('progress');
  return { peer, port };
}

const textAt = async (url: string) => (await fetch(url)).text();

test('a peer serves every metric that the dashboard shows', async () => {
  const { peer, port } = await startPeer();
  const url = `http://127.0.0.1:${port}/metrics`;
  expect((await fetch(url)).status).toBe(401);
  const text = await textAt(`${url}?token=${await readMetricsToken()}`);
  const [, samples] = /^murmuration_samples_total\{shard="0"\} (\d+)$/m.exec(text)!;
  const told = peer.events().flatMap((event) => (event.type === 'progress' ? event.progress.samples : []));
  expect(told).toContain(Number(samples));
  const shown = new Set(deployed('grafana-dashboard.json').match(/(murmuration|process)_\w+/g));
  // Only a script logs values. See own-loop-sinks.test.ts.
  expect(shown.delete('murmuration_logged')).toBe(true);
  expect([...shown].filter((name) => !text.includes(`\n# TYPE ${name} `))).toEqual([]);
});

test('a real Prometheus configured with deploy/prometheus.yaml scrapes the metrics', { tags: 'root' }, async ({
  skip,
}) => {
  skip(spawnSync('prometheus', ['--version']).status !== 0, 'prometheus is not installed');
  const { port } = await startPeer();
  const settings = deployed('prometheus.yaml').replace(/targets: .*/, `targets: ['127.0.0.1:${port}']`);
  const file = await workplace.write('prometheus.yaml', settings.replace('5s', '1s'));
  await workplace.write('murmuration.token', `${await readMetricsToken()}\n`);
  const own = `127.0.0.1:${await freePort()}`;
  const places = [`--web.listen-address=${own}`, `--storage.tsdb.path=${workplace.path('prometheus')}`];
  const prometheus = spawn('prometheus', [`--config.file=${file}`, ...places], { stdio: 'ignore' });
  onTestFinished(async () => {
    prometheus.kill();
    await once(prometheus, 'exit');
  });
  let answer = '';
  await until(async () => {
    answer = await textAt(`http://${own}/api/v1/query?query=murmuration_samples_total`).catch(() => '');
    return answer.includes('"job":"murmuration"');
  });
  const [{ metric, value }] = JSON.parse(answer).data.result;
  expect(metric).toMatchObject({ job: 'murmuration', shard: '0' });
  expect(Number(value[1])).toBeGreaterThan(0);
});
