import { readdir, readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { failureOf } from '../../support/failures.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import type { LoopInit, SimulatedLoop } from '../../support/simulated-loops.ts';

const releasedRecord = await readFile(new URL('../../released/run-record-1/run.json', import.meta.url));
const alone = { peers: 1, shard: 0, state: 'state' };

/** Runs `body` in a world whose state folder holds the checkpoint of a loop that took 30 steps. */
async function withReleased(body: (world: LoopWorld) => Promise<void>, folder = 'own-loop-1/state'): Promise<void> {
  const released = new URL(`../../released/${folder}/`, import.meta.url);
  const world = new LoopWorld();
  for (const name of await readdir(released)) {
    world.files.set(`/data/state/${name}`, new Uint8Array(await readFile(new URL(name, released))));
  }
  await world.run(() => body(world));
}

const leave = ({ sidecar }: SimulatedLoop) => sidecar.leave('the test says so');
const problemOf = async (world: LoopWorld, init: Partial<LoopInit> = {}, name = 'p0') =>
  (await failureOf(world.join(name, { ...alone, ...init }), 'STATE_UNUSABLE')).message;

test.each(['own-loop-1/state', 'checkpoint-4/own-loop'])(
  '%s restores the weights, the frozen tensors and the step count',
  (folder) =>
    withReleased(async (world) => {
      const loop = await world.join('p0', { ...alone, initial: 9 });
      expect([loop.sidecar.step, loop.constant]).toEqual([30, 1]);
      expect(loop.error).toBeLessThan(0.01);
      expect(await loop.finish(1)).toMatchObject({ isComplete: true });
    }, folder),
);

test.each<[string, Partial<LoopInit>, RegExp]>([
  ['model', { size: 65 }, /tensor weight has shape \[65\] here, but \[64\] in the checkpoint/],
  ['shard', { peers: 2, shard: 1 }, /was written for shard 0, but this peer has shard 1/],
])('a checkpoint of another %s is refused', (_, init, problem) =>
  withReleased(async (world) => expect(await problemOf(world, init)).toMatch(problem)),
);

test.each<[string, string, (bytes: Uint8Array) => Uint8Array, RegExp]>([
  ['a flipped bit', 'checkpoint', (bytes) => bytes.with(200, bytes[200]! ^ 1), /checksum/],
  ['a truncated file', 'checkpoint', (bytes) => bytes.slice(0, 20), /truncated/],
  ['a later version', 'checkpoint', (bytes) => bytes.with(7, 0x32), /later release/],
  ['corrupt initial weights', 'start', (bytes) => bytes.with(0, 1), /start-\w+: is missing or corrupt/],
])('%s is refused', (_, prefix, damage, problem) =>
  withReleased(async (world) => {
    const name = [...world.files.keys()].find((each) => each.startsWith(`/data/state/${prefix}`))!;
    world.files.set(name, damage(world.files.get(name)!));
    expect(await problemOf(world, { initial: 9 })).toMatch(problem);
  }),
);

test('a checkpoint that began from other weights than the running swarm is refused', () =>
  withReleased(async (world) => {
    await (await world.join('other', { peers: 1, shard: 1 })).train(2);
    expect(await problemOf(world, { join: 'other' })).toMatch(/began from other initial weights/);
  }));

test('a checkpoint takes precedence over the fresh weights of peers that start with it', () =>
  withReleased(async (world) => {
    const loops = await world.joinAll(2, (shard) => (shard === 0 ? { state: 'state', initial: 9 } : {}));
    for (const loop of loops) expect(loop.error).toBeLessThan(0.01);
    expect(loops.map(({ sidecar }) => sidecar.step)).toEqual([30, 30]);
  }));

test('a released run record names the run and marks it as finished', () =>
  withReleased(async (world) => {
    world.files.set('/data/state/run.json', releasedRecord);
    expect(await problemOf(world, { name: 'other' })).toMatch(/belongs to the run "sample", but this peer joins/);
    expect(await problemOf(world, { name: 'sample', maxSteps: 30 }, 'same')).toMatch(/finished at step 30/);
    const loop = await world.join('again', { ...alone, name: 'sample', maxSteps: 40 });
    expect([loop.sidecar.step, loop.warnings]).toEqual([30, []]);
  }));

test('a finished run is refused until it is trained further', () =>
  withReleased(async (world) => {
    await (await world.join('a', alone)).finish(1);
    expect(await problemOf(world, {}, 'b')).toMatch(/holds a run that finished at step 31; use an empty state folder/);
    await leave(await world.join('c', { ...alone, step: 31 }));
    expect(await problemOf(world, {}, 'd')).toMatch(/finished at step 31/);
    const continued = await world.join('e', { ...alone, step: 31 });
    await continued.train(4);
    await leave(continued);
    expect((await world.join('f', alone)).warnings).toEqual([]);
  }));

test('a run that was stopped early is refused unless its limit is raised', () =>
  withReleased(async (world) => {
    await (await world.join('a', { ...alone, maxSteps: 100 })).finish(1);
    expect(await problemOf(world, { maxSteps: 100 }, 'b')).toMatch(/finished at step 31/);
    expect((await world.join('c', { ...alone, maxSteps: 101 })).sidecar.step).toBe(31);
  }));

test('an unfinished run is refused if the loop has loaded much later weights, and stays as it is', () =>
  withReleased(async (world) => {
    expect(await problemOf(world, { step: 2000 })).toMatch(/holds step 30, which would replace .* of step 2,000/);
    expect((await world.join('again', { ...alone, step: 35 })).sidecar.step).toBe(30);
  }));

test('a corrupt run record is refused', () =>
  withReleased(async (world) => {
    world.files.set('/data/state/run.json', Buffer.from('{"version":1'));
    expect(await problemOf(world)).toMatch(/run.json: is corrupt/);
  }));
