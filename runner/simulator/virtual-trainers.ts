import type { LearnerSetup } from '../../peer/learner/learner.ts';
import { answerCall, type LearnerCall, type SendCall } from '../../peer/learner/learner-calls.ts';
import { LearnerRunner, type StepsRequest } from '../../peer/learner/learner-runner.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { VirtualClock } from '../../src/system/virtual-clock.ts';
import type { VirtualMachine } from './virtual-machine.ts';

/** Starts a call to a simulated learner, which may compute in the background. The returned function awaits the result. */
export type VirtualLearner = (call: LearnerCall) => () => Promise<unknown>;

/** Creates the training side of each simulated process. */
export interface VirtualTrainers {
  /** The initial shared sum. */
  readonly start: Int32Array;
  createLearner(shard: number, clock: Clock): VirtualLearner;
}

/** Runs the learners in the simulation's own thread. */
export function inlineTrainers(setupOf: (shard: number) => LearnerSetup): VirtualTrainers {
  return {
    start: setupOf(0).start,
    createLearner(shard, clock) {
      const runner = new LearnerRunner(setupOf(shard), clock, shard);
      return (call) => () => answerCall(runner, call);
    },
  };
}

/** Delivers calls to a learner, whose steps and evaluations take as much virtual time as the machine specifies. */
export function onVirtualTime(
  createLearner: () => VirtualLearner,
  clock: VirtualClock,
  machine: VirtualMachine,
): SendCall {
  let learner: VirtualLearner | undefined;
  return async (call) => {
    learner ??= createLearner();
    const tookMs = durationOf(call, machine);
    // Each call ends in an event of its own, so that the order of events does not depend on where the learner runs.
    const result = await clock.pauseFor(learner(call), tookMs ?? 0);
    return tookMs === null ? result : { ...(result as object), tookMs };
  };
}

function durationOf({ method, argument }: LearnerCall, machine: VirtualMachine): number | null {
  if (method === 'train') return machine.stepsMs((argument as StepsRequest).steps);
  return method === 'evaluate' ? machine.evaluationMs() : null;
}
