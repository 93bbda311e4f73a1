import { MAX_SCORE_NAME_LENGTH, MAX_SCORES } from '../../protocols/evaluation/messages.ts';
import { describeTensor } from './loop-model.ts';
import type { SwarmParts } from './swarm-parts.ts';

export interface EvaluateOptions {
  /** The number of this peer's validation samples. Defaults to 1. With 0, the function is not called. */
  readonly weight?: number | undefined;
  /** Seconds to wait for the other peers, and again for their scores. Defaults to the time since the last call, or 30. */
  readonly timeout?: number | undefined;
}

export interface PooledScores {
  /** The weighted means, which are equal on all peers that took part. NaN if no peer had a finite value. */
  readonly scores: Readonly<Record<string, number>>;
  /** The shards whose scores count, and the sum of their weights. */
  readonly shards: readonly number[];
  readonly weight: number;
}

export type ScoreFunction = () => PooledScores['scores'] | Promise<PooledScores['scores']>;

type EvaluationParts = Pick<SwarmParts, 'client' | 'transfer' | 'model' | 'keepsBest'>;
type EvaluationRequest = EvaluateOptions & { readonly steps: number; readonly progress: number };
type Evaluated = PooledScores & { readonly progress: number; readonly failure: { readonly error: unknown } | null };

/** Runs a function on the shared weights. An error of that function is returned, because the peer can train on. */
export async function evaluateShared(
  parts: EvaluationParts,
  score: ScoreFunction,
  request: EvaluationRequest,
): Promise<Evaluated> {
  const preemption = new AbortController();
  const interrupt = () => {
    preemption.abort();
    parts.client.interrupt?.();
  };
  // Unless the script listens too, the signal has to end the process.
  if (process.listenerCount('SIGTERM') > 0) process.prependOnceListener('SIGTERM', interrupt);
  try {
    return await evaluateUntil(preemption.signal, parts, score, request);
  } finally {
    process.off('SIGTERM', interrupt);
  }
}

async function evaluateUntil(
  signal: AbortSignal,
  { client, transfer, model, keepsBest }: EvaluationParts,
  score: ScoreFunction,
  { weight = 1, timeout, steps, progress }: EvaluationRequest,
): Promise<Evaluated> {
  const untrained = await Promise.all(model.untrained.map(describeTensor));
  const changed = keepsBest ? await model.changed() : [];
  const { names, local } = await client.request({ op: 'prepare', tensors: untrained, changed });
  const tensors = model.named(names);
  await transfer.upload('replica', model.named([...names, ...local]));
  const seconds = timeout === undefined ? null : Math.min(timeout, Number.MAX_VALUE);
  const { hasModel } = await client.request({ op: 'meet', timeout: seconds, isInterrupted: signal.aborted });
  if (hasModel) await transfer.download('evaluated', tensors);
  let own: [string, number][] = [];
  let failure: { error: unknown } | null = null;
  try {
    if (hasModel && weight > 0) own = checkedScores(await score());
  } catch (error) {
    failure = { error };
  }
  await transfer.download('replica', tensors);
  const scores = Object.fromEntries(own.filter(([, value]) => Number.isFinite(value)));
  const pooled = await client.request({
    op: 'pool',
    scores,
    names: own.map(([name]) => name),
    weight,
    steps,
    progress,
    isInterrupted: signal.aborted,
  });
  const unknown = Object.fromEntries(own.map(([name]) => [name, Number.NaN]));
  return {
    shards: pooled.shards,
    weight: pooled.weight,
    progress: pooled.progress,
    failure,
    scores: { ...unknown, ...pooled.scores },
  };
}

function checkedScores(scores: unknown): [string, number][] {
  const entries = typeof scores === 'object' && scores !== null ? Object.entries(scores) : null;
  const isScore = ([name, value]: [string, unknown]) =>
    typeof value === 'number' && name.length <= MAX_SCORE_NAME_LENGTH;
  if (entries !== null && entries.length <= MAX_SCORES && entries.every(isScore)) return entries;
  throw new TypeError(`the function must return an object of at most ${MAX_SCORES} numbers, such as { loss: 0.3 }`);
}
