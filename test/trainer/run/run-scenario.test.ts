/** @module-tag slow */
import { readdirSync, writeFileSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { Clock } from '../../../src/system/clock.ts';
import { systemClock } from '../../../src/system/system-clock.ts';
import { resolveScenario, type ScenarioDefinition } from '../../../trainer/resolver/define-scenario.ts';
import { runScenario } from '../../../trainer/run/run-scenario.ts';
import { bundledModule } from '../../support/bundled-module.ts';
import { writeDamagedMnist } from '../../support/damaged-mnist.ts';

/** Mirrors that never answer: no test here may reach the network. */
const mirrors = vi.hoisted(() => ({ onAsked: () => {} }));
vi.mock('../../../src/system/proxied-fetch.ts', () => ({
  proxiedFetch: (_url: string, { signal }: RequestInit) => {
    queueMicrotask(mirrors.onAsked);
    return new Promise((_resolve, reject) => signal!.addEventListener('abort', () => reject(signal!.reason)));
  },
}));

// Not real peers: the end-to-end tests have those.
const peerCommand = { module: '', execArgv: [] };

let out: string;
beforeAll(async () => {
  out = await mkdtemp(join(tmpdir(), 'murmur-runner-'));
  const own = await mkdtemp(join(tmpdir(), 'murmur-stand-in-'));
  peerCommand.module = await bundledModule(new URL('../../runner/local/stand-in-peer.ts', import.meta.url), own);
});
afterAll(async () => {
  await rm(out, { recursive: true });
  await rm(dirname(peerCommand.module), { recursive: true });
});
afterEach(() => {
  vi.unstubAllEnvs();
});

/** Three peers are shown in training. */
const allTrain = /(training.*){3}/s;

/** What a test may do in the middle of a run. */
interface Hand {
  interrupt(): void;
  /** Lets time pass: what is due by then happens now. */
  pass(ms: number): void;
  /** Puts a file into the run's folder that stand-ins wait for. */
  tell(what: string): void;
}

const interruptAt = (shown: RegExp) => (text: string, hand: Hand) => {
  if (shown.test(text)) hand.interrupt();
};

/** Runs three stand-ins; `watch` sees all that is shown. */
async function run(name: string, more: Partial<ScenarioDefinition> = {}, watch?: (text: string, hand: Hand) => void) {
  const scenario = resolveScenario({
    name,
    model: 'mlp-100',
    peers: 3,
    exchange: { strategy: 'partial' },
    target: { value: 0.9 },
    limits: { samples: 4000 },
    ...more,
  });
  let shown = '';
  const interrupt = new AbortController();
  const { clock, waiting, pass } = watchedClock();
  const tell = (what: string) => {
    const folder = readdirSync(out).findLast((each) => each.startsWith(`${name}-2`))!;
    writeFileSync(join(out, folder, what), '');
  };
  const hand: Hand = { interrupt: () => interrupt.abort(), pass, tell };
  const write = (text: string) => {
    shown += text;
    watch?.(text, hand);
  };
  const components = { clock, peerCommand, progress: { isTTY: watch !== undefined, write } };
  const paths = { out, working: out };
  const outcome = await runScenario({ ...components, interrupt: interrupt.signal }, scenario, paths);
  expect(waiting()).toBe(0);
  return { ...outcome, shown, events: await eventsOf(outcome.folder) };
}

/** The system's clock, which a test may set forward, and how many of its timers still hold the process. */
function watchedClock() {
  let passedMs = 0;
  const nowMs = () => systemClock.nowMs() + passedMs;
  const timers = new Map<() => void, { dueMs: number; cancel: () => void }>();
  const after: Clock['after'] = (delayMs, action) => {
    const fire = () => timers.delete(fire) && action();
    timers.set(fire, { dueMs: nowMs() + delayMs, cancel: systemClock.after(delayMs, fire) });
    return () => {
      timers.get(fire)?.cancel();
      timers.delete(fire);
    };
  };
  const pass = (ms: number) => {
    passedMs += ms;
    for (const [fire, { dueMs, cancel }] of [...timers]) {
      if (dueMs > nowMs()) continue;
      cancel();
      fire();
    }
  };
  return { clock: { nowMs, after }, waiting: () => timers.size, pass };
}

async function eventsOf(folder: string): Promise<Record<string, unknown>[]> {
  const text = await readFile(join(folder, 'events.jsonl'), 'utf8');
  return text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
}

function alive(events: readonly Record<string, unknown>[]): number[] {
  const pids = events.filter((event) => event['type'] === 'peer-started').map((event) => event['pid'] as number);
  expect(pids.length).toBeGreaterThan(0);
  return pids.filter((pid) => {
    try {
      return process.kill(pid, 0);
    } catch {
      return false;
    }
  });
}

const startsOf = (events: readonly Record<string, unknown>[]) =>
  events.filter(({ type }) => type === 'peer-started').map(({ index }) => index);

const exitsOf = (events: readonly Record<string, unknown>[]) =>
  events.filter(({ type }) => type === 'peer-exited').map(({ index, code }) => [index, code]);

describe('a run of stand-in peers', () => {
  test('that reach the target leaves its files, a summary and nothing running', async () => {
    const { ending, summary, control, folder, events, shown } = await run('happy');
    expect(ending).toEqual({ kind: 'finished' });
    const curves = expect.stringMatching(/^events\.out\.tfevents\./);
    const files = ['events.jsonl', curves, 'inputs.json', 'manifest.json', 'report.html', 'summary.json'];
    expect((await readdir(folder)).sort()).toEqual(files);
    expect(JSON.parse(await readFile(join(folder, 'summary.json'), 'utf8'))).toEqual(summary);
    expect(summary).toMatchObject({
      scenario: 'happy',
      converged: true,
      samplesToTarget: 3000,
      backend: 'cpu',
      vectorsEqual: true,
      fingerprintsEqual: true,
      appliedShareWhileRunning: 1,
      bytes: { sentToTarget: 16_500, wireSent: 18_000, denseEquivalent: 3 * 40 * 100 * 4 * 2 },
    });
    expect(summary.finalAccuracy).toEqual({ median: 0.91, min: 0.9, max: 0.92 });
    expect(control).toBeNull();
    expect(alive(events)).toEqual([]);
    const types = events.map((event) => event['type']);
    expect(types).toContain('run-ended');
    // Every line that a peer writes is an event that the runner knows.
    expect(types).not.toContain('invalid-line');
    expect(shown).toMatch(/^swarm .*reached$/m);
    expect(shown).not.toContain('\x1b[2K');
  });

  test('that miss it is finished, not converged', async () => {
    const { ending, summary } = await run('misses');
    expect(ending.kind).toBe('finished');
    expect(summary).toMatchObject({ converged: false, timeToTargetSeconds: null, bytes: { sentToTarget: null } });
  });

  test('with a control runs it alone on as many samples', async () => {
    const { control, folder } = await run('happy', { control: 'none', peers: 1, exchange: { untrusted: true } });
    expect(control).toMatchObject({ strategy: 'none', converged: null, vectorsEqual: null, fingerprintsEqual: null });
    const manifest = JSON.parse(await readFile(join(folder, 'control', 'manifest.json'), 'utf8'));
    expect(manifest).toMatchObject({ limits: { samples: 3000 }, exchange: { strategy: 'none', localSteps: 4 } });
  });

  test('with a control counts samples in it as before', async () => {
    const each = { evaluation: { everySamples: 100 }, limits: { samples: 2000, per: 'peer' } } as const;
    const { folder, summary } = await run('happy', { control: 'none', peers: 2, ...each });
    const { limits, evaluation } = JSON.parse(await readFile(join(folder, 'control', 'manifest.json'), 'utf8'));
    expect(limits.samples - summary.samplesToTarget!).toBeOneOf([0, 1]);
    expect(evaluation.everySamples).toBe(200);
  });

  test('with a control that is interrupted is interrupted as a whole; its own results are kept', async () => {
    const outcome = await run('endless-control', { control: 'none' }, interruptAt(/none/));
    expect(outcome).toMatchObject({ ending: { kind: 'interrupted' }, summary: { converged: true }, control: null });
    expect(await readdir(outcome.folder)).toEqual(expect.arrayContaining(['control', 'report.html', 'summary.json']));
  });

  test('is interrupted while its data set is downloaded, and starts no process', async () => {
    const interrupt = new AbortController();
    vi.stubEnv('XDG_CACHE_HOME', join(out, 'cache'));
    mirrors.onAsked = () => interrupt.abort();
    const scenario = resolveScenario({
      name: 'download',
      model: 'mlp-100',
      peers: 3,
      data: { kind: 'mnist' },
      target: { value: 0.9 },
      limits: { samples: 4000 },
    });
    const components = { clock: systemClock, peerCommand, progress: { isTTY: false, write: () => {} } };
    const paths = { out, working: out };
    const { ending, folder } = await runScenario({ ...components, interrupt: interrupt.signal }, scenario, paths);
    expect(ending).toEqual({ kind: 'interrupted' });
    expect((await eventsOf(folder)).map((event) => event['type'])).toEqual(['run-started', 'run-ended']);
  });

  test('takes no harm from lines that are no events', async () => {
    const { ending, summary, events } = await run('garbage');
    expect(ending.kind).toBe('finished');
    expect(summary.converged).toBe(true);
    expect(events.filter((event) => event['type'] === 'invalid-line')).toHaveLength(3 * 4);
  });

  test('one of which dies goes on without it', async () => {
    const { ending, summary, events } = await run('dies');
    expect(ending).toEqual({ kind: 'finished' });
    expect(summary).toMatchObject({ converged: true, finalAccuracy: { min: 0.9, max: 0.92 } });
    expect(summary.peers.map(({ latentAccuracy }) => latentAccuracy)).toEqual([0.9, 0.8, 0.9]);
    expect(exitsOf(events)).toContainEqual([1, 7]);
    expect(startsOf(events)).toHaveLength(3);
    // Half of them are left, and have reached it.
    expect((await run('dies', { peers: 2 })).summary.converged).toBe(true);
  });

  test('one of which fails on its data while it trains goes on without it', async () => {
    const { ending, summary } = await run('refuses-late');
    expect(ending).toEqual({ kind: 'finished' });
    expect(summary.peers.map((peer) => peer.ending)).toEqual(['finished', 'lost', 'finished']);
  });

  test('one of which refuses its private data goes on without it', async () => {
    const rows = Array.from({ length: 40 }, (_, row) => `${(row * 7) % 11}.5,${row % 2}`);
    for (const site of ['a', 'b', 'c', 'test']) {
      await mkdir(join(out, 'sites', site), { recursive: true });
      writeFileSync(join(out, 'sites', site, 'rows.csv'), ['x,label', ...rows].join('\n'));
    }
    const data = { kind: 'table', shards: 'own', path: 'sites', testPath: 'sites/test' } as const;
    const { ending, summary } = await run('refuses-own', { model: 'mlp-64', data });
    expect(ending).toEqual({ kind: 'finished' });
    expect(summary.peers.map((peer) => peer.ending)).toEqual(['finished', 'lost', 'finished']);
  });

  test('shows the training loss, and each distinct warning once', async () => {
    const { shown } = await run('warns');
    expect(shown).toMatch(/train loss.*\n.* 0\.125 /);
    expect(shown.match(/^warning: peer \d: using the next backend$/gm)).toHaveLength(1);
    expect(shown).toContain('warning: peer 2: saved 2.mur\n');
    expect(shown).not.toContain('printed by the runner already');
  });

  test('that all die fails with the last words of the first', async () => {
    const { ending, summary, events } = await run('all-die');
    expect(ending).toMatchObject({ kind: 'failed', error: { code: 'PEER_FAILED' } });
    expect((ending as { error: Error }).error.message).toContain('status 7 before the run was over: the last words');
    expect(summary).toMatchObject({ converged: false, finalAccuracy: null, vectorsEqual: null });
    expect(startsOf(events)).toHaveLength(3);
    expect(alive(events)).toEqual([]);
  });

  test('one of which dies before it trains has that one started again', async () => {
    const { ending, summary, events, shown } = await run('dies-early');
    expect(ending).toEqual({ kind: 'finished' });
    expect(summary.finalAccuracy).toEqual({ median: 0.91, min: 0.9, max: 0.92 });
    expect(startsOf(events)).toEqual([0, 1, 2, 1]);
    expect(shown).toMatch(/crashed, so it was started again: peer 1/);
    expect(summary.warnings).toEqual(['PEER_FAILED']);
  });

  test.each([
    ['before it listens', 'first-dies-unheard', [0, 1, 2, 0, 1, 2]],
    ['before the others have met it', 'first-dies-heard', [0, 1, 2, 0, 1, 2]],
  ])('the first of which dies %s begins anew', async (_, name, starts) => {
    const { ending, summary, events } = await run(name);
    expect(ending).toEqual({ kind: 'finished' });
    expect(summary.finalAccuracy).toEqual({ median: 0.91, min: 0.9, max: 0.92 });
    expect(startsOf(events)).toEqual(starts);
    expect(summary.warnings).toEqual(['PEER_FAILED']);
    expect(events.filter(({ type }) => type === 'run-ended')).toHaveLength(1);
    expect(alive(events)).toEqual([]);
  });

  test('gives each its time from when it begins', async () => {
    let [othersBegan, allEnded] = [false, false];
    const { ending, summary } = await run('slow', { limits: { samples: 4000, seconds: 100 } }, (text, hand) => {
      if (!othersBegan && /training.*(starting.*){2}/s.test(text)) {
        othersBegan = true;
        hand.pass(150_000);
        hand.tell('others-begin');
      } else if (!allEnded && allTrain.test(text)) {
        allEnded = true;
        hand.pass(150_000);
        hand.tell('all-end');
      }
    });
    expect(ending).toEqual({ kind: 'finished' });
    expect(summary).toMatchObject({ converged: true, finalAccuracy: { min: 0.9, max: 0.92 } });
  });

  test('that take minutes to load their model are waited for', async () => {
    let isLate = false;
    const { ending } = await run('loads-long', {}, (text, hand) => {
      if (isLate || !/(starting.*){3}/s.test(text)) return;
      isLate = true;
      hand.pass(180_000);
      hand.tell('all-begin');
    });
    expect(ending).toEqual({ kind: 'finished' });
  });

  test('that take long to score their models are waited for as long', async () => {
    let isLate = false;
    const { ending } = await run('scores-long', {}, (text, hand) => {
      if (isLate || !/(at target.*){3}/s.test(text)) return;
      isLate = true;
      hand.pass(400_000);
      hand.tell('all-end');
    });
    expect(ending).toEqual({ kind: 'finished' });
  });

  test('one of which stays when the others are done is stopped in the end; what is learned counts', async () => {
    let isLate = false;
    const { ending, summary, folder, events, shown } = await run('one-stays', {}, (text, hand) => {
      if (isLate || !/(finished.*){2}/s.test(text)) return;
      isLate = true;
      hand.pass(20_000);
      hand.pass(200_000);
    });
    expect(shown).toContain('waiting for peer 1 to finish');
    expect(ending).toEqual({ kind: 'overdue', unfinished: [1] });
    expect(summary).toMatchObject({ converged: true, finalAccuracy: { min: 0.9, max: 0.92 } });
    expect(await readdir(folder)).toEqual(expect.arrayContaining(['report.html', 'summary.json']));
    expect(alive(events)).toEqual([]);
  });

  test('one of which the others have given up is killed, without a grace period or a request to stop', async () => {
    const { ending, events } = await run('one-freezes', {}, (text, hand) => {
      if (allTrain.test(text)) hand.tell('all-end');
    });
    expect(ending).toEqual({ kind: 'overdue', unfinished: [1] });
    expect(events).toContainEqual(expect.objectContaining({ type: 'peer-exited', index: 1, signal: 'SIGKILL' }));
  });

  test('that makes no more progress fails, although it has no time limit', async () => {
    let isStuck = false;
    const { ending, events } = await run('endless', {}, (text, hand) => {
      if (isStuck || !allTrain.test(text)) return;
      isStuck = true;
      const passing = setInterval(() => hand.pass(60_000), 1);
      onTestFinished(() => clearInterval(passing));
    });
    expect(ending).toMatchObject({ kind: 'failed', error: { code: 'TIMED_OUT' } });
    expect(alive(events)).toEqual([]);
  });

  test('several to a process are told apart, and end with their process', async () => {
    const { ending, summary, events } = await run('happy', { peers: 5, processes: 2 });
    expect(ending).toEqual({ kind: 'finished' });
    expect(summary.peers.map(({ peer }) => peer)).toEqual([0, 1, 2, 3, 4].map((index) => `peer-${index}`));
    expect(summary.peers.map(({ accuracy }) => accuracy)).toEqual([0, 1, 2, 3, 4].map((index) => 0.9 + index / 100));
    const pids = events.filter(({ type }) => type === 'peer-started').map(({ index, pid }) => [index, pid]);
    const pidOf = Object.fromEntries(pids);
    expect(new Set(Object.values(pidOf)).size).toBe(2);
    expect([pidOf[2], pidOf[4], pidOf[3]]).toEqual([pidOf[0], pidOf[0], pidOf[1]]);
    expect(alive(events)).toEqual([]);
  });

  test('several to a process that dies are all gone, and the others go on', async () => {
    const { ending, events } = await run('dies', { peers: 6, processes: 2 });
    expect(ending).toEqual({ kind: 'finished' });
    expect(exitsOf(events).filter(([, code]) => code === 7)).toEqual([1, 3, 5].map((index) => [index, 7]));
    expect(alive(events)).toEqual([]);
  });

  test("of a name that was not introduced, or a shard that is not its process', are not believed", async () => {
    const { ending, summary, events } = await run('impostor', { peers: 2 });
    expect(ending.kind).toBe('finished');
    expect(summary.peers.map(({ peer }) => peer)).toEqual(['peer-0', 'peer-1']);
    expect(events.filter((event) => event['type'] === 'invalid-line')).toHaveLength(2 * 2);
  });

  test('one of which tells its failure fails with just that', async () => {
    const { ending, events } = await run('refuses');
    expect(ending).toMatchObject({ kind: 'failed', error: { code: 'DATA_CORRUPT', failure: { field: 'magic' } } });
    expect(alive(events)).toEqual([]);
  });

  test.each([
    ['endless', 'SIGTERM'],
    ['obedient', null],
    ['deaf', 'SIGKILL'],
  ])('%s that is interrupted leaves a summary and nothing running', async (name, signal) => {
    const { ending, folder, events } = await run(name, {}, interruptAt(allTrain));
    expect(ending.kind).toBe('interrupted');
    expect(await readdir(folder)).toContain('summary.json');
    expect(alive(events)).toEqual([]);
    const signals = events.filter((event) => event['type'] === 'peer-exited').map((event) => event['signal']);
    expect(new Set(signals)).toEqual(new Set([signal]));
  });

  test('is refused before any process where its data set is missing', async () => {
    const data = { kind: 'mnist', path: 'no-such-folder' } as const;
    await expect(run('nodata', { data })).rejects.toMatchObject({
      failure: { code: 'DATA_MISSING', field: 'data.path', path: join(out, 'no-such-folder') },
    });
    expect((await readdir(out)).filter((name) => name.startsWith('nodata'))).toEqual([]);
  });

  test.each([
    ['damaged', 'DATA_CORRUPT', { kind: 'mnist', path: 'damaged' }],
    ['too small for its peers', 'CONFIG_INVALID', { kind: 'digits', train: 2 }],
  ] as const)('is refused before any process where its data set is %s', async (_, code, data) => {
    await writeDamagedMnist(join(out, 'damaged'));
    for (const mode of ['real', 'simulated'] as const) {
      await expect(run('baddata', { data, mode })).rejects.toMatchObject({ code });
    }
    expect((await readdir(out)).filter((name) => name.startsWith('baddata'))).toEqual([]);
  });
});
