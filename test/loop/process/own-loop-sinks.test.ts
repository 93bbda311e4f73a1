import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { ownLoopSinks } from '../../../loop/process/own-loop-sinks.ts';
import { readMetricsToken } from '../../../runner/keys/metrics-token.ts';
import { freePort } from '../../../runner/local/free-port.ts';
import { Workplace } from '../../end-to-end/workplace.ts';
import { jsonLines, losses, ownLoopEvents } from '../../runner/results/logs/own-loop-logs.ts';
import { statusFor } from '../../support/http-status.ts';

const workplace = new Workplace();
const init = { run: { name: 'tiny', peers: 1, parameters: 1000 }, digest: 'ab', eventsFile: null };

test('a restarted peer appends to its log', async () => {
  const events = ownLoopEvents([{ logged: losses(1) }]).flat();
  const eventsFile = workplace.path('new/events.jsonl');
  for (let start = 0; start < 2; start++) {
    const sinks = await ownLoopSinks({ ...init, eventsFile });
    for (const event of events) sinks.event(event);
    await sinks.end();
  }
  expect(await readFile(eventsFile, 'utf8')).toBe(jsonLines([...events, ...events]));
});

test('rejects a log that cannot be written', async () => {
  await expect(ownLoopSinks({ ...init, eventsFile: workplace.folder })).rejects.toMatchObject({
    code: 'CONFIG_INVALID',
  });
});

test('metrics are served at the given host, and only to requests for it', async () => {
  const address = `127.0.0.1:${await freePort()}`;
  const sinks = await ownLoopSinks({ ...init, metrics: address });
  const url = `http://${address}/events?token=${await readMetricsToken()}`;
  const statuses = await Promise.all([address, 'example.org'].map((host) => statusFor(url, host)));
  await sinks.end();
  expect(statuses).toEqual([200, 403]);
});

test('logged values are gauges with escaped names', async () => {
  const metricsPort = await freePort();
  const sinks = await ownLoopSinks({ ...init, metrics: metricsPort });
  for (const event of ownLoopEvents([{ logged: [{ 'a"\nb': 1 }, { 'a"\nb': 2 }] }]).flat()) sinks.event(event);
  const text = await (await fetch(`http://127.0.0.1:${metricsPort}/metrics?token=${await readMetricsToken()}`)).text();
  await sinks.end();
  expect(text).toContain('murmuration_logged{shard="0",name="a\\"\\nb"} 2\n');
});
