import { expect, test } from 'vitest';
import { replayRanks } from '../../../loop/distributed/replay-ranks.ts';
import type { TraceEntry } from '../../../loop/distributed/trace.ts';
import { resolveScriptScenario, type ScriptScenarioDefinition } from '../../../loop/script/script-scenario.ts';
import { setupOf } from '../../../loop/simulator/simulate-script.ts';
import type { RunEvent } from '../../../runner/events/event-sink.ts';

const MB = 1_000_000;
const STEP_MS = 300;
/** One megabyte takes a second. */
const LINKS = { uplinkMbits: 8, downlinkMbits: 8, latencyMs: 0 };
const step = { type: 'step', learningRate: 0.1 };
const issue = (id: number, operation: object) => ({ type: 'operation', id, group: '0', hook: null, ...operation });
const wait = (...operations: number[]) => ({ type: 'wait', operations });
const blocking = (operation: object, id = 0) => [issue(id, operation), wait(id)];

async function replay(
  peers: number,
  program: (rank: number) => object[],
  simulation: ScriptScenarioDefinition['simulation'] = {},
) {
  const ranks = [...Array(peers).keys()];
  const traces = ranks.map(async function* (rank) {
    yield* [{ type: 'group', group: '0', ranks }, ...program(rank)] as TraceEntry[];
  });
  const scenario = resolveScriptScenario({ command: ['x'], peers, simulation: { links: LINKS, ...simulation } });
  const events: RunEvent[] = [];
  const init = { name: 'x', strategy: 'distributed', setup: setupOf(scenario, STEP_MS) };
  const result = await replayRanks(traces, { ...init, log: (event) => events.push(event) });
  const finished = events.filter((event) => event.type === 'finished');
  const startMs = events.find(({ type }) => type === 'listening')!.atMs;
  const seconds = ranks.map(
    (rank) => ((finished.find(({ index }) => index === rank)?.atMs ?? Number.NaN) - startMs) / 1000,
  );
  const bytes = finished.reduce((sum, { report }) => sum + report.bytesSent, 0);
  return { ...result, events, seconds, longest: Math.max(...seconds), bytes };
}

// The bytes are those that four ranks of Gloo put on a network interface.
test.each([
  [{ name: 'all_reduce', bytes: 4 * MB }, 24, 6],
  [{ name: 'reduce_scatter', bytes: 4 * MB }, 24, 6],
  [{ name: 'all_gather', bytes: MB }, 12, 3],
  [{ name: 'reduce', bytes: 4 * MB, root: 1 }, 15, 6],
  // The root sends to two ranks at once, and then one of them to the last.
  [{ name: 'broadcast', bytes: 4 * MB, root: 2 }, 12, 12],
  [{ name: 'gather', bytes: MB, root: 3 }, 3, 3],
  [{ name: 'scatter', bytes: MB, root: 3 }, 3, 3],
  [{ name: 'barrier' }, 0, 0],
])('%j sends %d MB in %d s', async (operation, megabytes, seconds) => {
  const { bytes, longest } = await replay(4, () => blocking(operation));
  expect(bytes).toBe(megabytes * MB);
  expect(longest).toBeCloseTo(seconds, 1);
});

test.each([1, 2, 3, 5])('every collective ends with %d ranks, and with empty tensors', async (peers) => {
  const names = ['all_reduce', 'all_gather', 'reduce', 'broadcast', 'gather', 'scatter', 'barrier', 'all_to_all'];
  const operations = names.map((name) => ({ name, bytes: 0, root: peers - 1, parts: Array(peers).fill(0) }));
  expect((await replay(peers, () => operations.flatMap(blocking))).longest).toBeCloseTo(0, 1);
});

test('an all-to-all sends each rank its own part', async () => {
  const { bytes } = await replay(3, () => blocking({ name: 'all_to_all', parts: [1, 20, 300] }));
  expect(bytes).toBe(2 * 321);
});

test('a message leaves once its receiver is ready, and the sender does not wait for its arrival', async () => {
  const send = blocking({ name: 'send', bytes: MB / 2, peer: 1, tag: 7 });
  const receive = [step, ...blocking({ name: 'recv', bytes: MB / 2, peer: 0, tag: 7 })];
  const { seconds } = await replay(2, (rank) => (rank === 0 ? send : receive), { links: { ...LINKS, latencyMs: 40 } });
  expect(seconds).toEqual([expect.closeTo(0.34, 2), expect.closeTo(0.88, 2)]);
});

test('steps overlap with an operation until the script waits for it', async () => {
  const started = issue(0, { name: 'all_reduce', bytes: MB });
  expect((await replay(2, () => [started, step, step, wait(0), step])).longest).toBeCloseTo(1.3, 2);
  expect((await replay(2, () => [started, wait(0), step, step, step])).longest).toBeCloseTo(1.9, 2);
});

test("DDP's buckets leave during the backward pass, which ends when they have arrived", async () => {
  const bucket = (id: number) => [
    issue(id, { name: 'all_reduce', bytes: MB / 20, hook: id }),
    { type: 'future', operation: id },
  ];
  const backward = (...entries: object[]) => [{ type: 'backward' }, ...entries, { type: 'backward-end' }];
  // Only the last bucket's 50 ms follow the step, and a second pass adds nothing to it.
  const { longest } = await replay(2, () => [...backward(...bucket(0), ...bucket(1)), ...backward(), step]);
  expect(longest).toBeCloseTo(0.35, 2);
});

test('only the members of a group take part in its operations', async () => {
  const pair = [
    { type: 'group', group: '1', ranks: [0, 2] },
    ...blocking({ name: 'all_reduce', bytes: MB, group: '1' }),
  ];
  const { seconds } = await replay(3, (rank) => (rank === 1 ? [] : pair));
  expect(seconds).toEqual([expect.closeTo(1, 2), 0, expect.closeTo(1, 2)]);
});

test('a slow rank and a new link hold up all ranks, the same way each time', async () => {
  const program = () => [0, 1].flatMap((id) => [step, ...blocking({ name: 'all_reduce', bytes: MB }, id)]);
  const faults = [
    { kind: 'slow', atMs: 500, peer: 1, slowness: 10 },
    { kind: 'relink', atMs: 2000, links: { ...LINKS, uplinkMbits: 4 } },
  ] as const;
  expect((await replay(2, program, { faults: [...faults] })).longest).toBeCloseTo(0.3 + 1 + 3 + 2, 1);
  const noisy = { step: { spread: 0.5 }, links: { ...LINKS, jitterMs: 20 } };
  expect((await replay(2, program, noisy)).events).toEqual((await replay(2, program, noisy)).events);
});

test.each([
  [{ kind: 'crash', peer: 1 }, /^rank 1 crashed at 0\.50 s, which ends/],
  [{ kind: 'disconnect', peer: 0, other: 1 }, /^rank 0 lost its connection to rank 1 at 0\.50 s/],
] as const)('the fault %j ends the job', async (fault, failure) => {
  const faults = [{ ...fault, atMs: 500 }];
  expect(await replay(2, () => [step, step, step], { faults })).toMatchObject({
    failure: expect.stringMatching(failure),
  });
});

test("a script's scores after its last step are those of its final model", async () => {
  const log = (values: object) => ({ type: 'log', values });
  const { events, learningRates } = await replay(1, () => [step, log({ loss: 2, early: 1 }), step, log({ loss: 1 })]);
  expect(events.filter(({ type }) => type === 'result')).toEqual([expect.objectContaining({ values: { loss: 1 } })]);
  expect(learningRates).toEqual([1, 2].map((x) => ({ x, y: 0.1 })));
});
