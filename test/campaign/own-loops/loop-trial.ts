import { Replica } from '../../../peer/replica/replica.ts';
import { isFailure } from '../../../src/support/errors.ts';
import { LoopWorld, type SimulatedLoop } from '../../support/simulated-loops.ts';
import type { Violation } from '../trial.ts';
import { type DrawnLoops, drawLoops, type LoopFault, STEPS } from './draw-loops.ts';
import { type FinishedLoop, loopCheckers, type Publication } from './loop-checkers.ts';

/** Simulates the swarm of own loops that a seed draws, and returns the first violation that each checker found. */
export async function attemptLoops(seed: number, trace: ((line: string) => void) | null): Promise<Violation[]> {
  const drawn = drawLoops(seed);
  const world = new LoopWorld(drawn.link);
  const publications: Publication[] = [];
  const { publish } = Replica.prototype;
  Replica.prototype.publish = function (delta) {
    const sequence = publish.call(this, delta);
    const { origin, unit } = this;
    publications.push({ origin, sequence, unit, delta: structuredClone(delta), atMs: world.clock.nowMs() });
    return sequence;
  };
  let finished: FinishedLoop[] = [];
  try {
    await world.run(async () => {
      finished = await new FaultyRun(world, drawn).run();
    });
    const ending = { finished, loops: world.loops, publications };
    return Object.entries(loopCheckers).flatMap(([checker, check]) => {
      const [problem] = check(ending);
      return problem === undefined ? [] : { checker, problem };
    });
  } catch (error) {
    return [{ checker: 'failure', problem: error instanceof Error ? (error.stack ?? error.message) : String(error) }];
  } finally {
    Replica.prototype.publish = publish;
    trace?.(JSON.stringify(drawn));
    const events = world.loops.flatMap((loop) => loop.events).filter(({ type }) => type !== 'progress');
    for (const event of events.sort((a, b) => a.atMs - b.atMs)) trace?.(JSON.stringify(event));
  }
}

/** Runs one script per shard, and starts it again after each fault that ends it, as Slurm or systemd would. */
class FaultyRun {
  readonly #world: LoopWorld;
  readonly #drawn: DrawnLoops;
  /** The fault that will end each shard's script at its next step. */
  readonly #pending = new Map<number, LoopFault>();
  readonly #training = new Set<number>();
  readonly #partitioned = new Set<LoopFault>();

  constructor(world: LoopWorld, drawn: DrawnLoops) {
    this.#world = world;
    this.#drawn = drawn;
  }

  async run(): Promise<FinishedLoop[]> {
    const { peers, lateMs, faults } = this.#drawn;
    const first = await Promise.all(Array.from({ length: peers }, (_, shard) => this.#join(shard)));
    const scripts = first.map((loop, shard) => this.#script(shard, loop));
    if (lateMs !== null) {
      scripts.push(this.#world.pass(lateMs).then(async () => this.#script(peers, await this.#join(peers))));
    }
    for (const fault of faults) this.#world.clock.after(fault.atMs, () => this.#inject(fault));
    return Promise.all(scripts);
  }

  #join(shard: number): Promise<SimulatedLoop> {
    const { peers, loop, hasState } = this.#drawn;
    // As in the manual, everybody joins the first peer, which has to wait until the others dial it.
    const place = { peers: Math.max(peers, shard + 1), shard, join: shard === 0 ? [] : 'p0' };
    return this.#world.join(`p${shard}`, { ...loop, ...place, ...(hasState[shard] && { state: `state${shard}` }) });
  }

  async #script(shard: number, first: SimulatedLoop): Promise<FinishedLoop> {
    for (let loop = first; ; loop = await this.#join(shard)) {
      this.#training.add(shard);
      while (loop.steps < STEPS && !this.#pending.has(shard)) await loop.train(1);
      const fault = this.#pending.get(shard);
      if (fault === undefined) return { loop, result: await loop.finish() };
      await this.#end(loop, fault);
      await this.#world.pass(fault.forMs);
      this.#pending.delete(shard);
    }
  }

  async #end(loop: SimulatedLoop, { kind }: LoopFault): Promise<void> {
    if (kind === 'crash') return loop.crash();
    if (kind === 'nan') {
      await loop
        .train(STEPS, () => loop.weights.fill(Number.NaN))
        .catch((error) => {
          if (!isFailure(error, 'TRAINING_DIVERGED')) throw error;
        });
    }
    await loop.sidecar.leave();
    await loop.sidecar.stop();
  }

  #inject(fault: LoopFault): void {
    const { hub, clock } = this.#world;
    const { kind, shard, forMs } = fault;
    if (kind === 'disconnect') hub.disconnect(`p${shard}`, `p${(shard + 1) % this.#drawn.peers}`);
    else if (kind === 'partition') {
      const apply = () => hub.partition(...[...this.#partitioned].map((each) => `p${each.shard}`));
      this.#partitioned.add(fault);
      apply();
      clock.after(forMs, () => {
        this.#partitioned.delete(fault);
        apply();
      });
    } else if (this.#training.size > 1 && this.#training.delete(shard)) {
      // One peer always keeps running, because a swarm without state folders cannot survive the loss of all.
      this.#pending.set(shard, fault);
    }
  }
}
