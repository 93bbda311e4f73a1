import type { LearnerRunner, StepsResult, Upload } from './learner-runner.ts';
import type { SharedCopy } from './local-weights.ts';
import type { WeightChanges } from './weight-store.ts';

export type LearnerMethod = keyof LearnerRunner;
export type ResultOf<Method extends LearnerMethod> = Awaited<ReturnType<LearnerRunner[Method]>>;

/** A call of a `LearnerRunner`, as plain data. */
export interface LearnerCall {
  readonly method: LearnerMethod;
  readonly argument: unknown;
}

/** Delivers a call to a runner, wherever that is. The first call comes after the peer's shard is known. */
export type SendCall = (call: LearnerCall) => Promise<unknown>;

export async function answerCall(runner: LearnerRunner, { method, argument }: LearnerCall): Promise<unknown> {
  return runner[method](argument as never);
}

type LargeFields = WeightChanges & StepsResult & Upload & SharedCopy & { optimizer: Uint8Array | Float32Array[] };

/** Returns the large arrays in a call or in its result that the sender no longer needs, so that a thread can transfer them. */
export function transferablesOf(method: LearnerMethod, value: unknown): ArrayBufferView[] {
  if (value instanceof Uint8Array) return [value];
  const { replaced, upload, values, sum, optimizer = [] } = (value ?? {}) as Partial<LargeFields>;
  return [replaced?.values, upload?.values, method === 'readAll' ? values : undefined, sum, optimizer]
    .flat()
    .filter((each): each is Uint8Array => each?.buffer instanceof ArrayBuffer);
}
