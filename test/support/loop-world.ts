import { RelayForwarder } from '../../peer/forwarding/relay-forwarder.ts';
import { SimulatedHub } from '../../protocols/transports/simulated/hub.ts';
import type { LinkSettings, Links } from '../../protocols/transports/simulated/link-settings.ts';
import { sleep } from '../../src/support/clock.ts';
import type { Disk } from '../../src/support/disk.ts';
import { seededRandom } from '../../src/support/random.ts';
import { VirtualClock } from '../../src/support/virtual-clock.ts';
import { memoryDisk } from './memory-disk.ts';

import { type LoopInit, SimulatedLoop } from './simulated-loops.ts';

const LIMIT_MS = 3_600_000;

/** A simulated network, clock and disk for training loops and their sidecars. */
export class LoopWorld {
  readonly clock = new VirtualClock();
  readonly hub: SimulatedHub;
  /** The files by their path under `/data`. */
  readonly files: Record<string, Uint8Array> = {};
  readonly disk: Disk = {
    ...memoryDisk(this.files),
    replace: async (path, content) => {
      const pieces: Uint8Array[] = [];
      for await (const piece of content instanceof Uint8Array ? [content] : content) pieces.push(piece);
      this.files[path.replace('/data/', '')] = new Uint8Array(Buffer.concat(pieces));
    },
  };
  readonly loops: SimulatedLoop[] = [];

  readonly #defaults: Partial<LoopInit>;

  /** @param defaults The settings of all loops. */
  constructor(link: LinkSettings | Links = { latencyMs: 10 }, defaults: Partial<LoopInit> = {}) {
    this.#defaults = defaults;
    this.hub = new SimulatedHub({ clock: this.clock, random: seededRandom('loops') }, link);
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

  /** Starts a dedicated relay with this name, which `hub.cut` kills. */
  async relay(name: string, budget: number): Promise<void> {
    const network = this.hub.relay(name);
    new RelayForwarder({ network, clock: this.clock }, budget, () => {});
    await network.start();
  }

  pass(ms: number): Promise<void> {
    return sleep(this.clock, ms);
  }

  run(body: () => Promise<void>): Promise<void> {
    const stopAll = () => Promise.all(this.loops.map(({ sidecar }) => sidecar.stop()));
    return this.clock.run(body().finally(stopAll), LIMIT_MS);
  }
}
