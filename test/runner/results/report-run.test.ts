import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { reportLogs } from '../../../runner/results/report-run.ts';
import { manifestDigest } from '../../../src/config/run-identity.ts';
import { trainerWorkload } from '../../../trainer/results/trainer-workload.ts';
import { abc, manifest, START_MS, swarmLogs } from './logs/swarm-logs.ts';

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-logs-'));
});
afterAll(() => rm(folder, { recursive: true }));

const text = (lines: readonly string[]) => `${lines.join('\n')}\n`;

/** What is told of logs that were saved under these names. */
async function told(files: Record<string, string | Uint8Array>) {
  for (const [name, content] of Object.entries(files)) await writeFile(join(folder, name), content);
  const names = Object.keys(files).map((name) => join(folder, name));
  const { remarks, ...rest } = await reportLogs(trainerWorkload(manifest), names, join(folder, 'runs'));
  return { ...rest, remarks: remarks.map((remark) => remark.replaceAll(`${folder}/`, '')) };
}

/** The files of a swarm's peers. */
function files(logs: readonly string[][]): Record<string, string> {
  return Object.fromEntries(logs.map((lines, index) => [`${index}.jsonl`, text(lines)]));
}

test('a run is measured from what its peers printed', async () => {
  const { summary, remarks } = await told(files(swarmLogs(abc)));
  expect(remarks).toEqual([]);
  expect(summary).toMatchObject({ converged: true, timeToTargetSeconds: 7.1, vectorsEqual: true, mode: 'real' });
  expect(summary.peers.map(({ shard, ending }) => [shard, ending])).toEqual([
    [0, 'finished'],
    [1, 'finished'],
    [2, 'finished'],
  ]);
});

describe('logs as they are saved', () => {
  const [first, second, third] = swarmLogs(abc).map(text) as [string, string, string];
  const windows = second.replaceAll('\n', '\r\n');
  const bigEndian = Buffer.from(`\ufeff${windows}`, 'utf16le').swap16();
  test.each([
    ['by Windows PowerShell', Buffer.from(`\ufeff${windows}`, 'utf16le')],
    ['in UTF-16 without a byte-order mark', Buffer.from(windows, 'utf16le')],
    ['in big-endian UTF-16', bigEndian],
    ['with a byte-order mark', `\ufeff${windows}`],
    ['with empty lines', windows.replaceAll('\r\n', '\r\n\r\n')],
    ['without line ends', second.replaceAll('\n', '')],
    ['by gzip', gzipSync(second)],
    ['by gzip, of UTF-16', gzipSync(Buffer.from(`\ufeff${windows}`, 'utf16le'))],
    ['by gzip, in two parts', Buffer.concat([gzipSync(second.slice(0, 700)), gzipSync(second.slice(700))])],
    ['with what a supervisor puts before each line', second.replace(/^/gm, '1: 2026-03-01T12:00:00Z ').slice(0, -24)],
  ])('%s tell the same', async (_how, saved) => {
    const expected = await told({ '0.jsonl': first, '1.jsonl': second, '2.jsonl': third });
    const { summary, remarks } = await told({ '0.jsonl': first, '1.jsonl': saved, '2.jsonl': third });
    expect(remarks).toEqual([]);
    expect(summary).toEqual(expected.summary);
  });

  test('cut short tell what there is, and that they are', async () => {
    const { summary, remarks } = await told({ '0.jsonl': first, '1.jsonl': second.slice(0, -300), '2.jsonl': third });
    expect(remarks).toEqual(['1.jsonl: contains a truncated event']);
    expect(summary).toMatchObject({ converged: true, vectorsEqual: true });
    expect(summary.peers[1]).toMatchObject({ ending: 'lost', samples: 7000 });
  });

  test('with a line that is cut short by the next process lose that line alone', async () => {
    const [a, b, c] = swarmLogs(abc) as [string[], string[], string[]];
    const anew = swarmLogs([abc[0]!, { name: 'd', shard: 1 }, abc[2]!], { startMs: START_MS + 6500 })[1]!;
    const cut = `${text(b.slice(0, 8))}${b[8]!.slice(0, 100)}${text(anew)}`;
    const { summary, remarks } = await told({ '0.jsonl': text(a), '1.jsonl': cut, '2.jsonl': text(c) });
    expect(remarks).toEqual(['1.jsonl: contains a truncated event']);
    expect(summary.peers[1]).toMatchObject({ peer: 'd', shard: 1, starts: 2, ending: 'finished' });
  });

  test('without a word of a peer are named', async () => {
    const { remarks } = await told({ '0.jsonl': first, '1.jsonl': '', '2.jsonl': `hello\n${third}` });
    expect(remarks).toEqual([
      '1.jsonl: contains no peer events',
      '2.jsonl: skipped 1 line that is not a peer event',
      'no log was found for peer 1',
    ]);
    await expect(told({ 'nothing.jsonl': 'hello\n' })).rejects.toThrow(/nothing\.jsonl: contains no peer events/);
  });
});

describe('clocks that differ', () => {
  const hour = 3_600_000;
  test.each([
    ['by what peers tell of each other', true],
    ['of older peers by when they met', false],
  ])('are corrected %s', async (_how, leads) => {
    const swarm = [abc[0]!, { ...abc[1]!, aheadMs: hour, ages: { p50: 3600.2, p99: 3600.9 } }, abc[2]!];
    const { summary, remarks, reportFile } = await told(files(swarmLogs(swarm, { leads })));
    expect(summary.timeToTargetSeconds).toBeCloseTo(7.1, 1);
    expect(summary.samplesPerSecond).toBeCloseTo(30_000 / 8, -2);
    expect(remarks).toEqual([expect.stringMatching(/^clocks differ: peer 1 was 1 h 0 min ahead; timestamps were/)]);
    expect(summary.peers.map(({ updateAgeSeconds }) => updateAgeSeconds)).toEqual([null, null, null]);
    expect(await readFile(reportFile, 'utf8')).toContain(remarks[0]!);
    // What is left behind can be reported again.
    const again = await reportLogs(
      trainerWorkload(manifest),
      [join(dirname(reportFile), 'events.jsonl')],
      join(folder, 'again'),
    );
    expect(again.remarks).toEqual([]);
    expect(again.summary.timeToTargetSeconds).toBeCloseTo(summary.timeToTargetSeconds!, 6);
  });

  test('by no more than the way takes are left alone', async () => {
    const swarm = [abc[0]!, { ...abc[1]!, aheadMs: 2 }, abc[2]!];
    const { summary, remarks } = await told(files(swarmLogs(swarm)));
    expect(remarks).toEqual([]);
    expect(summary.timeToTargetSeconds).toBe(7.102);
    expect(summary.peers[1]!.updateAgeSeconds).toEqual({ p50: 0.2, p99: 0.9 });
  });
});

describe('logs of more than one run', () => {
  const old = swarmLogs(
    [
      { name: 'x', shard: 0 },
      { name: 'y', shard: 1 },
    ],
    { startMs: START_MS - 86_400_000 },
  );

  test('are told apart by who met whom', async () => {
    const expected = await told(files(swarmLogs(abc)));
    const { summary, remarks } = await told({ 'old.jsonl': text(old[0]!), ...files(swarmLogs(abc)) });
    expect(remarks).toEqual([
      'old.jsonl: ignored a peer that never connected to the other peers and ran at a different time',
    ]);
    expect(summary).toEqual(expected.summary);
  });

  test('in the same files count from the latest run on', async () => {
    const logs = swarmLogs(abc.slice(0, 2));
    const { summary, remarks } = await told(files(logs.map((lines, index) => [...old[index]!, ...lines])));
    expect(remarks).toHaveLength(3);
    expect(remarks[0]).toMatch(/^0\.jsonl: ignored a peer that never connected/);
    expect(summary.peers.map(({ peer }) => peer)).toEqual(['a', 'b', null]);
    expect(summary.timeToTargetSeconds).toBe(7.1);
  });

  test('with another model are refused', async () => {
    const [other] = swarmLogs([{ name: 'x', shard: 0 }], { parameters: 266_610 });
    await expect(told({ 'other.jsonl': text(other!) })).rejects.toThrow(
      /other\.jsonl: ignored a peer that ran with a different manifest \(the model has 266,610 parameters, not 79,510\)/,
    );
  });

  test('with another manifest are refused, whatever it says', async () => {
    const [own, other] = [manifestDigest(manifest), manifestDigest({ ...manifest, seed: 7 })];
    expect((await told(files(swarmLogs(abc, { digest: own })))).remarks).toEqual([]);
    await expect(told(files(swarmLogs(abc, { digest: other })))).rejects.toThrow(
      /ignored 3 peers that ran with a different manifest|ignored a peer that ran with a different manifest/,
    );
  });

  test("that another manifest's folder holds are refused", async () => {
    const { reportFile } = await told(files(swarmLogs(abc)));
    const events = join(dirname(reportFile), 'events.jsonl');
    await expect(reportLogs(trainerWorkload({ ...manifest, seed: 7 }), [events], join(folder, 'runs'))).rejects.toThrow(
      /events\.jsonl: skipped because it belongs to a run with another manifest/,
    );
  });

  test('of one manifest and time are told apart, too', async () => {
    const [stranger] = swarmLogs([{ name: 'x', shard: 1 }], { startMs: START_MS + 100 });
    const { remarks } = await told({ ...files(swarmLogs(abc)), 'stranger.jsonl': text(stranger!) });
    expect(remarks).toEqual([
      'stranger.jsonl: ignored a peer that never connected to the other peers and used the same shard as one of them',
    ]);
  });
});

test('what is told twice counts once', async () => {
  const logs = files(swarmLogs(abc));
  const expected = await told(logs);
  const { summary, remarks } = await told({ ...logs, 'copy.jsonl': logs['1.jsonl']! });
  expect(summary).toEqual(expected.summary);
  expect(remarks).toEqual(['copy.jsonl: only repeats events from the other files, which are counted once']);
});

test('a peer that was started again is one peer, and counts on', async () => {
  const [a, b, c] = swarmLogs(abc) as [string[], string[], string[]];
  const again = swarmLogs(abc, { startMs: START_MS + 7000 })[1]!;
  const { summary, remarks } = await told({
    '0.jsonl': text(a),
    '1-again.jsonl': text(again),
    '1.jsonl': text(b.slice(0, 8)),
    '2.jsonl': text(c),
  });
  expect(remarks).toEqual([]);
  // The first process told of 3 s of training, and none of a checkpoint is told.
  expect(summary.peers[1]).toMatchObject({ starts: 2, samples: 13_000, bytesSent: 270 + 900, ending: 'finished' });
  expect(summary).toMatchObject({ converged: true, timeToTargetSeconds: 7.2 });
});

test('two peers that had one shard are two peers, and it is said', async () => {
  const swarm = [abc[0]!, { name: 'b', shard: 1 }, { name: 'c', shard: 1 }];
  const { summary, remarks } = await told(files(swarmLogs(swarm)));
  expect(remarks).toEqual(['peer 1, peer 2 trained on the same shard (1), so some data went unused']);
  expect(summary.peers.map(({ peer, shard }) => [peer, shard])).toEqual([
    ['a', 0],
    ['b', 1],
    ['c', 1],
  ]);
});
