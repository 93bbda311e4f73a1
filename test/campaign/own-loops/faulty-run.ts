import { isFailure } from '../../../src/support/errors.ts';
import { seededRandom } from '../../../src/support/random.ts';
import type { LoopWorld } from '../../support/loop-world.ts';
import { type SimulatedLoop, STEP_MS } from '../../support/simulated-loops.ts';
import { VectorVariates } from '../../support/vector-variates.ts';
import { LoopOptimizer } from './classifier.ts';
import { type DrawnLoops, HOME_BUDGET, type LoopFault, STEPS } from './draw-loops.ts';
import type { Evaluated, FinishedLoop } from './loop-checkers.ts';
import type { LoopModel } from './loop-model.ts';

const RELAY_BUDGET = 1e6;
const EVALUATION_STEPS = 30;

/** Runs one script per shard, and starts it again after each fault that ends it, as Slurm or systemd would. */
export class FaultyRun {
  readonly evaluations: Evaluated[] = [];
  readonly #world: LoopWorld;
  readonly #drawn: DrawnLoops;
  readonly #model: LoopModel;
  /** The fault that will strike each shard's script at its next step. */
  readonly #pending = new Map<number, LoopFault>();
  readonly #training = new Set<number>();
  readonly #partitioned = new Set<LoopFault>();
  readonly #paused = new Set<LoopFault>();

  constructor(world: LoopWorld, drawn: DrawnLoops, model: LoopModel) {
    this.#model = model;
    this.#world = world;
    this.#drawn = drawn;
  }

  async run(): Promise<FinishedLoop[]> {
    const { peers, lateMs, faults } = this.#drawn;
    await this.#runRelay();
    const first = await Promise.all(Array.from({ length: peers }, (_, shard) => this.#join(shard)));
    const scripts = first.map((loop, shard) => this.#script(shard, loop));
    if (lateMs !== null) {
      scripts.push(this.#world.pass(lateMs).then(async () => this.#script(peers, await this.#join(peers))));
    }
    for (const fault of faults) this.#world.clock.after(fault.atMs, () => this.#inject(fault));
    return Promise.all(scripts);
  }

  async #runRelay(): Promise<void> {
    const { forwarder } = this.#drawn;
    if (forwarder?.name !== 'relay') return;
    const { clock, hub } = this.#world;
    const start = () => this.#world.relay('relay', RELAY_BUDGET);
    clock.after(forwarder.killedAtMs, () => hub.cut('relay'));
    clock.after(forwarder.killedAtMs + forwarder.forMs + 1, () => void start());
    await start();
  }

  #join(shard: number): Promise<SimulatedLoop> {
    const { peers, loop, hasState, speeds, forwarder, keepsBest } = this.#drawn;
    // As in the manual, everybody joins the first peer, which has to wait until the others dial it.
    const place = { peers: Math.max(peers, shard + 1), shard, join: shard === 0 ? [] : 'p0' };
    return this.#world.join(`p${shard}`, {
      ...loop,
      ...this.#model.init,
      ...place,
      keepsBest,
      initial: shard / 20,
      ...(speeds && { maxSteps: STEPS, stepMs: STEP_MS / speeds[shard]! }),
      ...(forwarder && forwarder.name !== `p${shard}` && { budget: HOME_BUDGET }),
      ...(hasState[shard] && { state: `state${shard}` }),
    });
  }

  async #script(shard: number, first: SimulatedLoop): Promise<FinishedLoop> {
    for (let loop = first; ; loop = await this.#join(shard)) {
      const fault = await this.#train(shard, loop);
      if (fault === null) return this.#finish(loop, shard);
      if (fault.kind === 'crash') await loop.crash();
      else await loop.sidecar.leave('the test says so').then(() => loop.sidecar.stop());
      await this.#world.pass(fault.forMs);
    }
  }

  async #finish(loop: SimulatedLoop, shard: number): Promise<FinishedLoop> {
    const replica = loop.weights.slice();
    const result = await loop.finish();
    const checksum = checksumOf(loop);
    // The other checkers are about the training, which has gone on after the best model.
    if (this.#drawn.keepsBest) loop.weights.set(loop.sidecar.weights.shared(0, loop.weights.length));
    return { loop, shard, replica, result, checksum };
  }

  /** Trains to the last step, and returns null. If a fault ends the script earlier, returns that fault. */
  async #train(shard: number, loop: SimulatedLoop): Promise<LoopFault | null> {
    const { optimizer: kind, measuresSteps } = this.#drawn.loop;
    const optimizer = new LoopOptimizer(kind, this.#drawn.model.classifierSize);
    const random = seededRandom(`batches ${shard} ${loop.steps}`);
    const variates = new VectorVariates(loop);
    let last: LoopFault | undefined;
    // Only the PyTorch client measures steps, and only it can clear the momentum.
    if (measuresSteps) loop.onDiscarded = () => optimizer.clearMomentum();
    this.#training.add(shard);
    while (loop.progress < STEPS && !loop.sidecar.status.isDone) {
      while ([...this.#paused].some((pause) => pause.shard === shard)) await this.#world.pass(STEP_MS);
      const fault = this.#pending.get(shard);
      this.#pending.delete(shard);
      if (fault?.kind === 'crash' || fault?.kind === 'leave') return fault;
      last = fault ?? last;
      const factorOf = (wanted: LoopFault['kind']) => (fault?.kind === wanted ? fault.factor : 1);
      const evaluationsDue = () => Math.floor(loop.progress / EVALUATION_STEPS);
      const before = evaluationsDue();
      try {
        await loop.train(1, () => {
          const batch = { random, scale: factorOf('bad batch'), skewedShard: this.#drawn.isSkewed ? shard : null };
          const gradient = this.#model.gradient(loop.weights, batch, (whole) => variates.correct(whole));
          const rate = (1 - loop.progress / STEPS) * factorOf('bad rate');
          this.#model.step(loop.weights, shard, loop.steps, (weights) => optimizer.step(weights, gradient, rate));
        });
        if (this.#drawn.evaluates && evaluationsDue() > before) await this.#evaluate(loop, shard);
      } catch (error) {
        // Only a peer that was given a hostile number may fail.
        if (last === undefined || !isFailure(error, 'TRAINING_DIVERGED')) throw error;
        return last;
      }
    }
    return null;
  }

  async #evaluate(loop: SimulatedLoop, shard: number): Promise<void> {
    let checksum = 0;
    const result = await loop.evaluate(async () => {
      checksum = checksumOf(loop);
      await this.#world.pass(STEP_MS * (1 + shard));
      // Any model may be the best one, and higher shards have harder data.
      return { checksum, shard, loss: shard + Math.sin(1000 * checksum + shard) };
    }, 1 + shard);
    this.evaluations.push({ loop, shard, checksum, result });
  }

  #inject(fault: LoopFault): void {
    const { hub, clock } = this.#world;
    const { kind, shard, forMs } = fault;
    if (kind === 'disconnect') hub.disconnect(`p${shard}`, `p${(shard + 1) % this.#drawn.peers}`);
    else if (kind === 'partition' || kind === 'pause') {
      const active = kind === 'pause' ? this.#paused : this.#partitioned;
      const names = () => [...active].map((each) => `p${each.shard}`);
      const all = ['relay', ...this.#drawn.hasState.map((_, each) => `p${each}`)];
      const apply = () => (kind === 'pause' ? hub.block(names(), all) : hub.partition(...names()));
      active.add(fault);
      apply();
      clock.after(forMs, () => {
        active.delete(fault);
        apply();
      });
    } else if (this.#training.size > 1 && this.#training.delete(shard)) {
      // One peer is always spared, because a swarm without state folders cannot survive the loss of all.
      this.#pending.set(shard, fault);
    }
  }
}

function checksumOf({ weights, buffer }: SimulatedLoop): number {
  return weights.reduce((sum, weight, index) => sum + weight * Math.sin(index), buffer[0]!);
}
