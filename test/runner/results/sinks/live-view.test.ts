import { stripVTControlCharacters } from 'node:util';
import { describe, expect, test } from 'vitest';
import { LiveView, progressLines } from '../../../../runner/results/sinks/live-view.ts';
import { sleep } from '../../../../src/system/clock.ts';
import { VirtualClock } from '../../../../src/system/virtual-clock.ts';
import { trainerWorkload } from '../../../../trainer/results/trainer-workload.ts';
import { sampleRun } from '../report/sample-run.ts';

async function shownFor(milliseconds: number, terminal: { isTTY?: boolean; columns?: number }) {
  const { manifest, metrics, startedAtMs } = await sampleRun();
  const clock = new VirtualClock(startedAtMs);
  const written: string[] = [];
  const run = { workload: trainerWorkload(manifest), metrics, time: clock };
  const view = new LiveView({ ...terminal, write: (text) => written.push(text) }, clock, run);
  view.event({ atMs: startedAtMs, peer: 'runner', type: 'run-started', manifest: '' });
  await clock.run(sleep(clock, milliseconds));
  view.end();
  await clock.run(sleep(clock, milliseconds));
  return written;
}

describe('live progress', () => {
  test('has one line per peer and one for the swarm', async () => {
    const { manifest, metrics } = await sampleRun();
    const lines = progressLines(trainerWorkload(manifest), metrics, 34).map(stripVTControlCharacters);
    expect(lines).toHaveLength(1 + 4 + 1);
    expect(lines[1]!.split(/\s{2,}/)).toEqual([
      '',
      '0',
      '500',
      '806',
      '0.100',
      '97.10 %',
      '560 kB',
      '0.31 s',
      'finished',
    ]);
    expect(lines.at(-1)).toMatch(
      /^swarm {2}34\.0 s {2}100,000 of 100,000 samples {2}median 97\.10 %, target 95\.00 % {2}reached$/,
    );
  });

  test('shows the loss if the target is a loss', async () => {
    const { manifest, metrics } = await sampleRun(4, { metric: 'loss', value: 1.88 });
    const lines = progressLines(trainerWorkload(manifest), metrics, 34).map(stripVTControlCharacters);
    expect(lines[0]).toMatch(/ samples\/s +train loss +loss +sent /);
    expect(lines[1]!.split(/\s{2,}/)[5]).toBe('1.79');
    expect(lines.at(-1)).toMatch(/median 1\.79, target 1\.88 {2}reached$/);
  });

  test('summarizes a large swarm by median, range and state counts', async () => {
    const { manifest, metrics } = await sampleRun(64);
    for (const peer of metrics.peers.slice(0, 10)) peer.report = null;
    const lines = progressLines(trainerWorkload(manifest), metrics, 34).map(stripVTControlCharacters);
    expect(lines).toHaveLength(1 + 3 + 1);
    expect(lines.slice(1, 4).map((line) => line.trim().split(/\s{2,}/))).toEqual([
      ['median', '500', '806', '0.100', '97.10 %', '560 kB', '0.31 s', '54 finished'],
      ['min', '500', '800', '0.100', '97.10 %', '560 kB', '0.31 s', '10 at target'],
      ['max', '500', '806', '0.100', '97.10 %', '560 kB', '0.31 s'],
    ]);
  });

  test.each([
    ['few', 4],
    ['many', 1024],
  ])('keeps the columns aligned for %s peers, even with large values', async (_many, peers) => {
    const { manifest, metrics } = await sampleRun(peers);
    for (const peer of metrics.peers) {
      const ages = { p50: 3599 - peer.index, p99: 7199 };
      const totals = { rounds: 12_345_678, samples: 9_876_543_210, accuracy: 1, bytesSent: 999_950 };
      peer.report = { ...peer.report!, ...totals, updateAgeSeconds: ages };
    }
    const [heading, ...rows] = progressLines(trainerWorkload(manifest), metrics, 12_345).map(stripVTControlCharacters);
    const cells = (line: string) => line.trim().split(/ {2,}/);
    expect(cells(heading!)).toEqual([
      'peer',
      'round',
      'samples/s',
      'train loss',
      'accuracy',
      'sent',
      'staleness',
      'state',
    ]);
    expect(cells(rows[0]!).slice(1, 2)).toEqual(['12,345,678']);
    expect(cells(rows[0]!)).toHaveLength(8);
    expect(rows[0]!.indexOf('12,345,678') + 10).toBe(heading!.indexOf('round') + 5);
  });

  test('fits in 80 columns, including the swarm line', async () => {
    const { manifest, metrics } = await sampleRun();
    for (const peer of metrics.peers) {
      peer.report = null;
      peer.converged = null;
      peer.trainingToMs = null;
      peer.progress = { ...peer.progress!, updateAgeSeconds: { p50: 3599, p99: 3599 } };
    }
    const lines = progressLines(trainerWorkload(manifest), metrics, 3599, 80).map(stripVTControlCharacters);
    for (const line of lines) expect(line.length).toBeLessThan(80);
    expect(lines[1]).toMatch(/ {2}59 min 59 s {2}training, 4 members$/);
    expect(lines.slice(-2)).toEqual([
      'swarm  59 min 59 s  100,000 of 100,000 samples  median 97.10 %, target 95.00 %',
      '       reached',
    ]);
  });

  test('shows the throughput of a run that finished before its first progress event', async () => {
    const { manifest, metrics } = await sampleRun();
    for (const peer of metrics.peers) {
      peer.progress = null;
      peer.trainingToMs = peer.trainingFromMs! + 500;
    }
    const [, first] = progressLines(trainerWorkload(manifest), metrics, 1).map(stripVTControlCharacters);
    expect(first!.split(/\s{2,}/).slice(2, 4)).toEqual(['500', '50,000']);
  });

  test('is redrawn in place on a terminal, within its width', async () => {
    const written = await shownFor(600, { isTTY: true, columns: 40 });
    expect(written).toHaveLength(1 + 2 + 1);
    const lines = written[1]!.split('\n').length - 1;
    expect(written[1]).not.toContain(`\x1b[${lines}A`);
    for (const frame of written.slice(2)) expect(frame).toContain(`\x1b[${lines}A`);
    for (const line of stripVTControlCharacters(written[2]!).split('\n')) expect(line.length).toBeLessThan(40);
  });

  test('prints a permanent line above the table', async () => {
    const { manifest, metrics, startedAtMs } = await sampleRun();
    const clock = new VirtualClock(startedAtMs);
    const written: string[] = [];
    const run = { workload: trainerWorkload(manifest), metrics, time: clock };
    const view = new LiveView({ isTTY: true, write: (text) => written.push(text) }, clock, run);
    view.start();
    await clock.run(sleep(clock, 300));
    view.print('so it is');
    expect(written.at(-1)).toBe('\x1b[6A\x1b[Jso it is\n');
    view.end();
    expect(written.at(-1)).not.toContain('\x1b[6A');
  });

  test("shows the run's time, not that of the redraw clock", async () => {
    const { manifest, metrics, startedAtMs } = await sampleRun();
    const clock = new VirtualClock();
    const time = new VirtualClock(startedAtMs + 7_000);
    const written: string[] = [];
    const run = { workload: trainerWorkload(manifest), metrics, time };
    const view = new LiveView({ write: (text) => written.push(text) }, clock, run);
    view.start();
    view.end();
    expect(written.at(-1)).toMatch(/^swarm {2}5\.00 s /m);
  });

  test('prints plain lines every few seconds to a pipe, until it is stopped', async () => {
    const written = await shownFor(12_000, {});
    expect(written).toHaveLength(1 + 2 + 1);
    expect(written.slice(1).join('')).not.toContain('\x1b');
  });
});
