import { Accumulator } from '../../../peer/accumulator/vectors/accumulator.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import type { Violation } from '../trial.ts';
import { type DrawnLoops, drawLoops, withoutFaultyPeers } from './draw-loops.ts';
import { FaultyRun } from './faulty-run.ts';
import { type FinishedLoop, loopCheckers, type Publication } from './loop-checkers.ts';
import { LoopModel } from './loop-model.ts';

/** Simulates the swarm of own loops that a seed draws, and returns the first violation that each checker found. */
export async function attemptLoops(seed: number, trace: ((line: string) => void) | null): Promise<Violation[]> {
  const drawn = drawLoops(seed);
  const world = new LoopWorld(drawn.link);
  const model = new LoopModel(drawn.model);
  const referenceAccuracy = model.accuracy(await finalWeightsOf(withoutFaultyPeers(drawn), model));
  const publications: Publication[] = [];
  const { publish } = Accumulator.prototype;
  Accumulator.prototype.publish = function (delta) {
    const sequence = publish.call(this, delta);
    const { origin, unit } = this;
    publications.push({ origin, sequence, unit, delta: structuredClone(delta), atMs: world.clock.nowMs() });
    return sequence;
  };
  const run = new FaultyRun(world, drawn, model);
  const { evaluations } = run;
  let finished: FinishedLoop[] = [];
  try {
    await world.run(async () => {
      finished = await run.run();
    });
    const accuracy = model.accuracy(finished[0]!.loop.weights);
    trace?.(`accuracy ${accuracy}, and ${referenceAccuracy} without the faulty peers`);
    trace?.(`replicas before finish: ${finished.map(({ replica }) => model.accuracy(replica)).join(', ')}`);
    const ending = {
      drawn,
      model,
      finished,
      loops: world.loops,
      publications,
      evaluations,
      accuracy,
      referenceAccuracy,
    };
    return Object.entries(loopCheckers).flatMap(([checker, check]) => {
      const [problem] = check(ending);
      return problem === undefined ? [] : { checker, problem };
    });
  } catch (error) {
    return [{ checker: 'failure', problem: error instanceof Error ? (error.stack ?? error.message) : String(error) }];
  } finally {
    Accumulator.prototype.publish = publish;
    trace?.(JSON.stringify(drawn));
    const events = world.loops.flatMap((loop) => loop.events).filter(({ type }) => type !== 'progress');
    for (const event of events.sort((a, b) => a.atMs - b.atMs)) trace?.(JSON.stringify(event));
  }
}

async function finalWeightsOf(drawn: DrawnLoops, model: LoopModel): Promise<Float32Array> {
  const world = new LoopWorld(drawn.link);
  await world.run(async () => void (await new FaultyRun(world, drawn, model).run()));
  return world.loops[0]!.weights;
}
