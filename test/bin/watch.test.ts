/** @module-tag slow */
import { execFile, spawnSync } from 'node:child_process';
import { mkdir } from 'node:fs/promises';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { freePort } from '../../runner/local/free-port.ts';
import { type BuiltMurmur, until } from '../end-to-end/built-murmur.ts';
import { Workplace } from '../end-to-end/workplace.ts';
import { jsonLines, losses, ownLoopEvents } from '../runner/results/logs/own-loop-logs.ts';
import { statusFor } from '../support/http-status.ts';
import { testManifest } from '../support/manifest.ts';

const workplace = new Workplace();
const hasChromium = spawnSync('chromium', ['--version']).status === 0;

async function pageOf(watch: BuiltMurmur): Promise<string> {
  await until(() => watch.stdout.includes('(press Ctrl-C to stop)'));
  return /http:\S+/.exec(watch.stdout)![0];
}

/** Returns a page as a browser renders it after a few seconds of virtual time. */
async function seenAt(url: string): Promise<string> {
  const flags = ['--headless=new', '--no-sandbox', '--disable-gpu', '--virtual-time-budget=6000', '--dump-dom'];
  const profile = `--user-data-dir=${workplace.path('chromium')}`;
  const { stdout } = await promisify(execFile)('chromium', [...flags, profile, url], { maxBuffer: 2 ** 26 });
  return stdout;
}

const contentOf = (url: string) => url.replace('/?', '/content?');
const cellsOf = (page: string) => [...page.matchAll(/<td>([^<]*)<\/td>/g)].map(([, text]) => text);

test('a browser shows a peer while it trains, and its last state after it exits', { tags: 'root' }, async ({
  skip,
}) => {
  skip(!hasChromium, 'chromium is not installed');
  const endless = testManifest({ peers: 1, target: { value: 1 }, limits: { samples: 1e9, seconds: 100 } });
  const manifest = await workplace.write('manifest.json', JSON.stringify(endless));
  const port = `${await freePort()}`;
  const listen = ['--listen', '/ip4/127.0.0.1/tcp/0', '--metrics', port];
  const peer = workplace.start('peer', '--json', '--run', manifest, ...listen);
  await peer.told('evaluation');
  const watch = workplace.start('watch', `127.0.0.1:${port}`, '--port', '0');
  const url = await pageOf(watch);
  const live = await seenAt(url);
  expect(live).toContain('is running');
  expect(cellsOf(live)).toContain('training, 1 member');
  expect(live).toMatch(/<svg [^>]*aria-label="Accuracy vs\. time"/);
  peer.kill('SIGTERM');
  await peer.ended;
  await until(async () => (await (await fetch(contentOf(url))).text()).includes('finished'));
  watch.kill('SIGTERM');
  expect(await watch.ended).toMatchObject({ status: 0, stderr: '' });
});

test('shows the newest run, including which peers received updates from which', async () => {
  await workplace.run('run', 'small.mjs', '--mode', 'simulated');
  const url = await pageOf(workplace.start('watch', '--port', '0'));
  const content = async () => (await fetch(contentOf(url))).text();
  await until(async () => (await content()).includes('has reached its target'));
  const page = await content();
  const heard = cellsOf(page.slice(page.indexOf('Update delivery')));
  expect(heard.filter((text) => /^(9\d|100)\.\d\d %$/.test(text!))).toHaveLength(6);
});

test('reports when there is nothing to watch', async () => {
  const port = `127.0.0.1:${await freePort()}`;
  const refused = await workplace.run('watch', port);
  expect(refused).toMatchObject({ status: 2, stderr: expect.stringContaining(`cannot read events from ${port}`) });
  const nothing = await workplace.run('watch', 'no-such-folder');
  expect(nothing).toMatchObject({ status: 2, stderr: expect.stringContaining('no-such-folder') });
});

test("shows the newest run of a user's own training loop, which has no manifest", async () => {
  await mkdir(workplace.path('runs/own-loop'), { recursive: true });
  const events = ownLoopEvents([{ logged: losses(2, 1.25) }, { logged: losses(2, 1.5) }]).flat();
  await workplace.write('runs/own-loop/events.jsonl', jsonLines(events));
  const url = await pageOf(workplace.start('watch', '--port', '0'));
  const content = async () => (await fetch(contentOf(url))).text();
  await until(async () => (await content()).includes('has ended'));
  expect(cellsOf(await content())).toEqual(expect.arrayContaining(['1.25', '1.5', 'finished']));
  expect(await statusFor(url, 'example.org')).toBe(403);
  expect((await fetch(new URL('/content', url))).status).toBe(401);
});
