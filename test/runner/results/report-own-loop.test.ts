import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { parseHTML } from 'linkedom';
import { afterAll, expect, test } from 'vitest';
import { parseLoggedTarget } from '../../../loop/results/logged-target.ts';
import { scriptWorkload } from '../../../loop/results/script-workload.ts';
import type { PeerEvent } from '../../../peer/events/events.ts';
import { MAX_POINTS } from '../../../runner/events/series.ts';
import { reportLogs } from '../../../runner/results/report-run.ts';
import { jsonLines, losses, ownLoopEvents } from './logs/own-loop-logs.ts';
import { abc, START_MS, swarmLogs } from './logs/swarm-logs.ts';

const folder = await mkdtemp(join(tmpdir(), 'murmur-own-loop-'));
const out = join(folder, 'runs');
afterAll(() => rm(folder, { recursive: true }));

async function report(logs: readonly PeerEvent[][], target?: string) {
  const files = logs.map((_, index) => join(folder, `${index}.jsonl`));
  for (const [index, events] of logs.entries()) await writeFile(files[index]!, jsonLines(events));
  return reportLogs(scriptWorkload(target === undefined ? null : parseLoggedTarget(target)), files, out);
}

test.each([
  ['eval_loss=1', 'lower'],
  ['valPPL=1', 'lower'],
  ['test/wer=1', 'lower'],
  ['accuracy=1', 'higher'],
  ['answer_f1=1', 'higher'],
  ['latency<=1', 'lower'],
  ['loss_scale >= 1', 'higher'],
])('in the target %s, %s is better', (text, better) => {
  expect(parseLoggedTarget(text)).toEqual({ metric: /^[\w/]+/.exec(text)![0], value: 1, better });
});

test.each(['loss', 'loss=', '=1', 'loss=low', 'loss<1', 'loss=Infinity'])('rejects the target %s', (text) => {
  expect(() => parseLoggedTarget(text)).toThrow(/expected NAME=VALUE/);
});

test('the target is reached when most peers meet it at once, counted from the start of training', async () => {
  const peers = [losses(1, 3, 1, 1), losses(3, 1, 1, 0.5), losses(3, 3, 3, 3)].map((logged) => ({ logged }));
  const { summary, reportFile, remarks } = await report(ownLoopEvents(peers), 'loss=1');
  expect(remarks).toEqual([]);
  expect(summary).toMatchObject({
    converged: true,
    timeToTargetSeconds: 3,
    samplesToTarget: 9,
    trainingSeconds: 4,
    logged: { loss: { median: 1, min: 0.5, max: 3 } },
    bytes: { wireSent: 1200, sentToTarget: 700, denseEquivalent: 96_000 },
    fingerprintsEqual: true,
    fingerprint: 'ab',
  });
  const files = await readdir(dirname(reportFile));
  expect(files).toEqual(['events.jsonl', expect.stringContaining('tfevents'), 'report.html', 'summary.json']);
  const again = await reportLogs(scriptWorkload(summary.target), [join(dirname(reportFile), 'events.jsonl')], out);
  expect(again.summary).toEqual(summary);
});

test('pooled scores decide the target, and share a plot with those of the sites', async () => {
  const logged = (offset: number) =>
    [3, 2, 1].map((mean) => ({ loss: 0, 'pooled/loss': mean, 'site/loss': mean + offset }));
  const { summary, reportFile } = await report(
    ownLoopEvents([{ logged: logged(1) }, { logged: logged(-1) }]),
    'loss=2',
  );
  expect(summary).toMatchObject({ target: { metric: 'pooled/loss' }, timeToTargetSeconds: 2 });
  const page = await readFile(reportFile, 'utf8');
  expect([page.includes('pooled/loss vs. time'), page.includes('site/loss vs.')]).toEqual([true, false]);
});

test('peers that never log the name, or that were lost, do not count toward the target', async () => {
  const peers = [{ logged: losses(3, 1) }, { logged: [{}, {}] }, { logged: losses(3), fingerprint: null }];
  const { summary } = await report(ownLoopEvents(peers), 'loss=1');
  expect(summary.timeToTargetSeconds).toBe(2);
  expect(summary.peers.map(({ ending }) => ending)).toEqual(['finished', 'finished', 'lost']);
});

test('the target and the final value use points that a long curve skips', async () => {
  const steps = 2 * MAX_POINTS;
  const logged = Array.from({ length: steps }, (_, index) => ({ loss: steps - index }));
  const { summary } = await report(ownLoopEvents([{ logged }]), 'loss=3');
  expect(summary).toMatchObject({ timeToTargetSeconds: steps - 2, finalScore: { median: 1 } });
});

test('an unknown target lists the logged names', async () => {
  const logs = ownLoopEvents([{ logged: [{ loss: 1, accuracy: 0.5 }] }]);
  await expect(report(logs, 'constructor=1')).rejects.toThrow(/no peer logged "constructor".*one of loss, accuracy/);
});

test('reports different fingerprints, and ignores an earlier run in the same file', async () => {
  const earlier = ownLoopEvents([{ logged: losses(9) }, { logged: losses(9) }], 'earlier', START_MS - 60_000);
  const logs = ownLoopEvents([{ logged: losses(1) }, { logged: losses(1), fingerprint: 'cd' }]);
  const { summary, remarks } = await report([[...earlier.flat(), ...logs.flat()]]);
  expect(summary).toMatchObject({ scenario: 'tiny', converged: null, fingerprintsEqual: false, fingerprint: null });
  expect(remarks).toEqual([expect.stringContaining('ignored 2 peers that belonged to another run')]);
});

test('names are shown as text, and do not choose the folder', async () => {
  const name = '../"><script>alert(1)</script>';
  const { reportFile } = await report(ownLoopEvents([{ logged: [{ [name]: 1 }, { [name]: 2 }] }], name), `${name}>=2`);
  expect(dirname(dirname(reportFile))).toBe(out);
  const { document } = parseHTML(await readFile(reportFile, 'utf8'));
  expect(document.querySelector('script')).toBeNull();
  expect(document.querySelector('h2')!.textContent).toBe(`${name} vs. time`);
});

test('asks for the manifest of a run that has one', async () => {
  const logs = swarmLogs(abc).map((lines) => lines.map((line) => JSON.parse(line)));
  await expect(report(logs)).rejects.toThrow(/add --run manifest.json/);
});
