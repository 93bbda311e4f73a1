import { readdir, readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import type { PeerEvent } from '../../peer/events/events.ts';
import { LoopWorld } from '../support/loop-world.ts';
import type { SimulatedLoop } from '../support/simulated-loops.ts';

const STEPS_BEFORE = 20;
const STEPS_APART = 80;
const ROW = 16;
const STEP = 0.001;
const BASE_FILE = '/data/laptop/split-base-0';

/** A swarm of four, in which each loop trains a row of its own. `p0` is a laptop with a state folder. */
class Swarm {
  readonly world = new LoopWorld(undefined, { initial: 0, logBytes: 30_000, shapes: [[4, ROW]] });
  laptop!: SimulatedLoop;
  others!: SimulatedLoop[];

  async start(): Promise<void> {
    const loops = await this.world.joinAll(4, (shard) => (shard === 0 ? { state: 'laptop' } : {}));
    [this.laptop, this.others] = [loops[0]!, loops.slice(1)];
    await this.train(STEPS_BEFORE);
  }

  async split(): Promise<void> {
    await this.start();
    this.world.hub.partition('p0');
    await this.train(STEPS_APART);
  }

  async train(steps: number, size = STEP, loops = [this.laptop, ...this.others]): Promise<void> {
    const stepOf = (loop: SimulatedLoop) => () => {
      const low = ROW * Number(loop.name.slice(1));
      for (let at = low; at < low + ROW; at++) loop.weights[at]! += size * (1 + (at % 3));
    };
    await Promise.all(loops.map((loop) => loop.train(steps, stepOf(loop))));
  }

  async stopLaptop(): Promise<void> {
    await this.laptop.sidecar.leave('the lid is closed');
    await this.laptop.crash();
  }

  /** Restarts the laptop. It joins the others only if it is `online`. */
  async restart(network: 'online' | 'offline'): Promise<void> {
    this.world.hub.partition(...(network === 'online' ? [] : ['p0']));
    const join = network === 'online' ? 'p1' : [];
    this.laptop = await this.world.join('p0', { peers: 4, shard: 0, state: 'laptop', join });
  }

  /** Heals the split, ends the run, and returns the laptop's share of the final model. */
  async finish(): Promise<number> {
    this.world.hub.partition();
    await this.train(20, 0);
    const loops = [this.laptop, ...this.others];
    for (const { isComplete } of await Promise.all(loops.map((loop) => loop.finish()))) expect(isComplete).toBe(true);
    const { weights } = this.laptop;
    for (const loop of this.others) expect(loop.weights).toEqual(weights);
    return this.shareIn(this.laptop);
  }

  /** Returns the length of the laptop's row in a loop's model, relative to that of another row. */
  shareIn({ weights }: SimulatedLoop): number {
    return Math.hypot(...weights.subarray(0, ROW)) / Math.hypot(...weights.subarray(3 * ROW));
  }

  /** Heals the split, and returns the state folder as it was when the merge had been saved but not published. */
  async merge(onSaved = () => {}): Promise<Map<string, Uint8Array>> {
    const { world, laptop } = this;
    let saved: Map<string, Uint8Array> | undefined;
    const { push } = laptop.events;
    laptop.events.push = (event: PeerEvent) => {
      if (event.type === 'checkpointed' && laptop.events.some(({ type }) => type === 'adopted')) {
        saved ??= new Map(world.files);
        onSaved();
      }
      return push.call(laptop.events, event);
    };
    world.hub.partition();
    while (saved === undefined) await this.train(1, 0, this.others);
    return saved;
  }

  /** Crashes the laptop, and leaves these files on its disk. */
  async crashWith(files: Map<string, Uint8Array>): Promise<void> {
    await this.laptop.crash();
    for (const file of files) this.world.files.set(...file);
  }
}

function inSwarm(body: (swarm: Swarm) => Promise<void>): () => Promise<void> {
  return () => {
    const swarm = new Swarm();
    return swarm.world.run(() => body(swarm));
  };
}

test(
  'a peer that is restarted during a split merges what it has learned, and then empties its base file',
  inSwarm(async (swarm) => {
    await swarm.split();
    await swarm.stopLaptop();
    await swarm.restart('online');
    expect(await swarm.finish()).toBeCloseTo(1, 1);
    expect(swarm.world.files.get(BASE_FILE)).toHaveLength(0);
  }),
);

test(
  'a peer that trains offline before and after a restart merges both parts',
  inSwarm(async (swarm) => {
    await swarm.split();
    await swarm.stopLaptop();
    await swarm.restart('offline');
    await swarm.train(STEPS_APART);
    expect(await swarm.finish()).toBeCloseTo(1, 1);
  }),
);

test(
  'a peer that stops online and starts offline merges what it learns then',
  inSwarm(async (swarm) => {
    await swarm.start();
    await swarm.stopLaptop();
    await swarm.restart('offline');
    await swarm.train(STEPS_APART);
    expect(await swarm.finish()).toBeCloseTo(1, 1);
  }),
);

test.each([
  ['before', 'online'],
  ['after', 'online'],
  ['after', 'offline'],
] as const)('a peer that crashes just %s it publishes a merge, and restarts %s, publishes it once', (moment, network) =>
  inSwarm(async (swarm) => {
    await swarm.split();
    const saved = await swarm.merge(() => moment === 'before' && swarm.world.hub.partition('p0'));
    await swarm.train(4, 0, swarm.others);
    await swarm.crashWith(saved);
    await swarm.restart(network);
    if (network === 'offline') await swarm.train(20, 0);
    else {
      // The merge does not wait for the laptop's rounds, in which it would decay.
      await swarm.train(4, 0, swarm.others);
      expect(swarm.shareIn(swarm.others[0]!)).toBeCloseTo(1, 1);
    }
    expect(await swarm.finish()).toBeCloseTo(1, 1);
  })(),
);

test(
  'a state folder from before a published merge does not merge again',
  inSwarm(async (swarm) => {
    await swarm.split();
    const saved = new Map(swarm.world.files);
    await swarm.merge();
    await swarm.train(4, 0, swarm.others);
    await swarm.crashWith(saved);
    await swarm.restart('online');
    expect(await swarm.finish()).toBeCloseTo(1, 1);
    expect(swarm.laptop.events.filter((event) => event.type === 'adopted' && event.putBack > 0)).toEqual([]);
  }),
);

const released = new URL('../released/split-base-1/', import.meta.url);
const readSample = async (name: string) => [name, new Uint8Array(await readFile(new URL(name, released)))] as const;
const sample = await Promise.all((await readdir(released)).map(readSample));

test.each<[string, (file: Uint8Array) => Uint8Array, RegExp | null]>([
  ['as it was released', (file) => file, null],
  ['with a flipped bit', (file) => file.with(200, file[200]! ^ 1), /checksum/],
  ['that is truncated', (file) => file.subarray(0, 20), /truncated/],
  ['of a later release', (file) => file.with(7, '2'.charCodeAt(0)), /later release/],
])('a state folder opens with a base file %s', (_, change, warning) =>
  inSwarm(async (swarm) => {
    const { files } = swarm.world;
    for (const [name, bytes] of sample) files.set(`/data/laptop/${name}`, bytes);
    files.set(BASE_FILE, change(files.get(BASE_FILE)!));
    const before = files.get(BASE_FILE);
    await swarm.restart('offline');
    await swarm.stopLaptop();
    const warnings = swarm.laptop.events.filter((event) => event.type === 'warning' && event.code === 'STATE_UNUSABLE');
    expect(warnings).toMatchObject(warning ? [{ message: expect.stringMatching(warning) }] : []);
    expect(files.get(BASE_FILE) === before).toBe(warning === null);
  })(),
);

test(
  'a base that is ahead of the checkpoint is ignored',
  inSwarm(async (swarm) => {
    await swarm.start();
    await swarm.train(20);
    const saved = new Map(swarm.world.files);
    swarm.world.hub.partition('p0');
    await swarm.train(STEPS_APART);
    await swarm.crashWith(saved);
    await swarm.restart('online');
    const message = expect.stringMatching(/^ignoring a copy.*split-base-0.*lacks updates/s);
    expect(swarm.laptop.events).toContainEqual(expect.objectContaining({ code: 'STATE_UNUSABLE', message }));
    await swarm.finish();
  }),
);
