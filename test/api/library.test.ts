/** @module-tag slow */
import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AbortError, compare, loadModel, type Model, MurmurError, plan, run, startPeer } from '../../api/index.ts';
import type { Summary } from '../../trainer/results/trainer-summary.ts';
import { murmur } from '../bin/murmur.ts';

const exec = promisify(execFile);
const built = new URL('../../dist/api/index.js', import.meta.url).href;

const scenario = {
  name: 'prices',
  peers: 2,
  data: { kind: 'table', path: 'prices.csv', target: 'price' },
  target: { metric: 'error', value: 3 },
  limits: { samples: 20_000 },
} as const;
const endless = `{
  ...scenario,
  evaluation: { everySamples: 1_000 },
  target: { metric: 'error', value: 1e-9 },
  limits: { samples: 1e9 },
}`;

let folder: string;
let summary: Summary;
let model: Model;

/**
 * Evaluates the body of an async function in a new process that has the built package as `api`, and returns its result.
 * Checks that the library prints nothing, adds no process listeners and lets the process exit.
 */
async function inProgram<T>(body: string): Promise<T> {
  const program = `
    import * as api from ${JSON.stringify(built)};
    const scenario = ${JSON.stringify(scenario)};
    const listeners = [];
    process.on('newListener', (name) => /^SIG/.test(name) && listeners.push(name));
    const result = await (async () => { ${body} })();
    const added = [...listeners, ...process.eventNames().filter((name) => /^uncaught|^unhandled/.test(String(name)))];
    console.log(JSON.stringify({ result, listeners: added }));`;
  const { stdout, stderr } = await exec(process.execPath, ['--input-type=module', '--eval', program], { cwd: folder });
  expect(stderr).toBe('');
  const { result, listeners } = JSON.parse(stdout);
  expect(listeners).toEqual([]);
  return result;
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-api-'));
  const rows = Array.from({ length: 500 }, (_, row) => {
    const size = (row % 50) / 5;
    return row % 3 === 0 ? `${size},city,${10 * size + 50}` : `${size},country,${10 * size}`;
  });
  await writeFile(join(folder, 'prices.csv'), ['size,place,price', ...rows].join('\n'));
  await writeFile(join(folder, 'prices.mjs'), `export default ${JSON.stringify(scenario)};`);
  summary = await inProgram(`return api.run(scenario, { mode: 'simulated' });`);
  model = await loadModel(summary.peers[0]!.file);
});

afterAll(() => rm(folder, { recursive: true }));

describe('run', () => {
  test('returns what the command prints, with absolute model paths, and leaves summary.json reproducible', async () => {
    const { stdout } = await murmur(['run', 'prices.mjs', '--mode', 'simulated', '--json'], folder);
    const printed: Summary = JSON.parse(stdout);
    const runFolder = dirname(dirname(summary.peers[0]!.file!));
    const peers = printed.peers.map((peer) => ({ ...peer, file: join(runFolder, peer.file!) }));
    expect(summary).toEqual({ ...printed, peers });
    expect(JSON.parse(await readFile(join(runFolder, 'summary.json'), 'utf8'))).toEqual(printed);
  });

  test('trains real peers from a script, reports events, and its model loads on the WebAssembly backend', async () => {
    const result = await inProgram<{ types: string[]; scored: number }>(`
      const types = new Set();
      const summary = await api.run('prices.mjs', { processes: 1, onEvent: ({ type }) => types.add(type) });
      const model = await api.loadModel(summary.peers[0].file, { backend: 'wasm' });
      return { types: [...types], scored: (await model.predict('prices.csv')).scored };`);
    expect(result.types).toEqual(expect.arrayContaining(['run-started', 'evaluation', 'finished', 'run-ended']));
    expect(result.scored).toBe(500);
  });

  test('throws its partial summary if it is aborted, and stops and rethrows if onEvent throws', async () => {
    const result = await inProgram(`
      const abort = async (options) => {
        const stop = new AbortController();
        const onEvent = ({ type }) => type === 'evaluation' && stop.abort('enough');
        const error = await api.run(${endless}, { ...options, onEvent, signal: stop.signal }).catch((error) => error);
        return [error.code, error.cause, error.summary.converged];
      };
      const onEvent = ({ type }) => { if (type === 'listening') throw new Error('mine'); };
      return {
        real: await abort({ mode: 'real', processes: 1 }),
        simulated: await abort({ mode: 'simulated' }),
        thrown: await api.run(${endless}, { processes: 1, onEvent }).catch((error) => error.message),
      };`);
    const aborted = ['ABORT_ERR', 'enough', false];
    expect(result).toEqual({ real: aborted, simulated: aborted, thrown: 'mine' });
  });
});

describe('a model', () => {
  test('predicts row objects as it predicts the same rows in a file', async () => {
    await writeFile(join(folder, 'new.csv'), 'size,place\n1.234,city\n8,country\n,city\n');
    const rows = [
      { place: 'city', size: 1.234 },
      { size: 8, place: 'country' },
      { size: null, place: 'city' },
    ];
    const { predictions } = await model.predict(rows);
    expect(predictions).toEqual((await model.predict(join(folder, 'new.csv'))).predictions);
    expect(Math.abs(predictions[1]!.values!['price']! - 80)).toBeLessThan(10);
    expect((await model.predict(rows[0]!)).predictions[0]!.values!['price']).toBeCloseTo(
      predictions[0]!.values!['price']!,
    );
  });

  test('keeps skipped rows in place, and accepts an empty list', async () => {
    const { predictions } = await model.predict([{}, { size: 1, place: 'city' }]);
    expect(predictions).toMatchObject([{ name: '1', skipped: true }, { name: '2' }]);
    expect((await model.predict([])).predictions).toEqual([]);
  });

  test('evaluates as the command does', async () => {
    const { stdout } = await murmur(['evaluate', summary.peers[0]!.file!, '--data', 'prices.csv', '--json'], folder);
    const { loss, error, samples, data } = JSON.parse(stdout);
    const scores = { loss: expect.closeTo(loss, 4), error: expect.closeTo(error, 2) };
    expect(await model.evaluate(join(folder, 'prices.csv'))).toMatchObject({ ...scores, samples, data });
    expect(model).toMatchObject({ task: 'regression', outputs: ['price'] });
  });
});

test('startPeer listens, stops on request and saves its model; a port that is in use is an error', async () => {
  const result = await inProgram(`
    const { manifestFile } = await api.plan(${endless}, { peers: 1 });
    const { promise: training, resolve } = Promise.withResolvers();
    const onEvent = ({ type }) => type === 'evaluation' && resolve();
    const peer = await api.startPeer(manifestFile, { listen: ['/ip4/127.0.0.1/tcp/0'], models: 'models', onEvent });
    const listen = [peer.addresses[0].replace(/\\/p2p.*/, '')];
    const { code } = await api.startPeer(manifestFile, { listen }).catch((error) => error);
    await training;
    const { converged, reports } = await peer.stop();
    return [code, converged, (await api.loadModel(reports[0].file)).task];`);
  expect(result).toEqual(['ADDRESS_UNAVAILABLE', false, 'regression']);
});

test.each<[string, string, () => Promise<unknown>]>([
  ['an unknown scenario', 'CONFIG_INVALID', () => run('no-such-scenario')],
  ['no scenario', 'CONFIG_INVALID', () => run(undefined as never)],
  ['a misspelled option', 'CONFIG_INVALID', () => run('quickstart', { sead: 1 } as never)],
  ['a callback that is no function', 'CONFIG_INVALID', () => run('quickstart', { onEvent: 1 } as never)],
  ['zero peers', 'CONFIG_INVALID', () => plan('quickstart', { peers: 0 })],
  ['an unknown strategy', 'CONFIG_INVALID', () => compare('quickstart', { strategies: ['nonsense'] })],
  ['a missing manifest', 'CONFIG_INVALID', () => startPeer(join(folder, 'missing.json'))],
  ['a malformed address', 'CONFIG_INVALID', () => startPeer('manifest.json', { listen: ['4001'] })],
  ['a peer without a model file', 'FILE_INVALID', () => loadModel(null)],
  ['a missing model file', 'FILE_INVALID', () => loadModel(join(folder, 'missing.mur'))],
  ['a missing column', 'DATA_CORRUPT', () => model.predict([{ size: 1 }])],
  ['an image for a table model', 'DATA_CORRUPT', () => model.predict(new Uint8Array(8))],
  ['a prompt for a table model', 'FILE_INVALID', () => model.generate('text')],
  ['a negative length', 'CONFIG_INVALID', () => model.generate('text', { length: -1 })],
])('%s throws %s', async (_name, code, call) => {
  const error = await call().catch((error: unknown) => error);
  expect(error).toBeInstanceOf(MurmurError);
  expect(error).toMatchObject({ code });
});

test('a signal that is already aborted starts nothing', async () => {
  const options = { signal: AbortSignal.abort(), out: join(folder, 'never') };
  await expect(run('quickstart', options)).rejects.toBeInstanceOf(AbortError);
  await expect(compare('quickstart', options)).rejects.toBeInstanceOf(AbortError);
  await expect(readFile(options.out)).rejects.toMatchObject({ code: 'ENOENT' });
});
