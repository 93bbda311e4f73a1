import { LoopSimulator } from '../../loop/simulator/loop-simulator.ts';
import { virtualDisk } from '../../loop/simulator/virtual-disk.ts';
import type { LinkSettings, Links } from '../../protocols/transports/simulated/link-settings.ts';
import { seededRandom } from '../../src/support/random.ts';
import { sleep } from '../../src/system/clock.ts';
import { VirtualClock } from '../../src/system/virtual-clock.ts';

import { type LoopInit, SimulatedLoop } from './simulated-loops.ts';

const LIMIT_MS = 3_600_000;

/** The product's simulator, with shortcuts for tests that script each `SimulatedLoop`. All share one disk. */
export class LoopWorld extends LoopSimulator {
  readonly files = new Map<string, Uint8Array>();
  readonly disk = virtualDisk(this.files);
  readonly loops: SimulatedLoop[] = [];

  readonly #defaults: Partial<LoopInit>;

  /** @param defaults The settings of all loops. */
  constructor(link: LinkSettings | Links = { latencyMs: 10 }, defaults: Partial<LoopInit> = {}) {
    super({ clock: new VirtualClock(), random: seededRandom('loops'), links: link });
    this.#defaults = defaults;
  }

  /** Starts a loop, and waits until it has joined. */
  async join(name: string, init: LoopInit): Promise<SimulatedLoop> {
    const loop = new SimulatedLoop(this, name, { ...this.#defaults, ...init });
    this.loops.push(loop);
    await loop.join();
    return loop;
  }

  /** Starts the loops `p0`, `p1` and so on, which all join the first. */
  joinAll(peers: number, initOf: (shard: number) => Partial<LoopInit> = () => ({})): Promise<SimulatedLoop[]> {
    const join = (shard: number) => this.join(`p${shard}`, { peers, shard, join: 'p0', ...initOf(shard) });
    return Promise.all(Array.from({ length: peers }, (_, shard) => join(shard)));
  }

  pass(ms: number): Promise<void> {
    return sleep(this.clock, ms);
  }

  run(body: () => Promise<void>): Promise<void> {
    const stopAll = () => Promise.all(this.loops.map(({ sidecar }) => sidecar.stop()));
    return this.clock.run(body().finally(stopAll), LIMIT_MS);
  }
}
