import { simulate } from '../api/learner/simulate.ts';
import { type SimulateLoopOptions, simulateLoop } from '../loop/simulator/simulate-loop.ts';
import type { PeerEvent, Progress } from '../peer/events/events.ts';
import type { SimulateOptions } from '../runner/simulator/simulate-options.ts';
import { seededRandom } from '../src/support/random.ts';

/** A workload whose steps are noise, which makes every update as large as its plan allows. */
export interface Noise {
  readonly parameters: number;
  readonly steps: number;
}

/** Rates of each peer in the second half of the run, and whether all ended with one model. */
export interface NoiseResult {
  readonly publishedPerSecond: readonly number[];
  readonly sentPerSecond: readonly number[];
  readonly isOneModel: boolean;
}

export async function simulateNoisyLoops(noise: Noise, options: SimulateLoopOptions): Promise<NoiseResult> {
  const nextStep = stepsOf(noise);
  const meter = new RateMeter(noise);
  const summaries = await simulateLoop(
    async (join) => {
      const w = new Float32Array(noise.parameters).fill(0.5);
      const swarm = await join({ tensors: { w }, optimizer: 'adaptive' });
      while (swarm.steps < noise.steps) {
        const step = nextStep();
        for (let i = 0; i < w.length; i++) w[i]! += step[i]!;
        await swarm.step();
      }
      return swarm.finish();
    },
    { ...options, onEvent: meter.onEvent },
  );
  return meter.result(summaries);
}

/** Simulated learners share the decoding of each update, so hundreds of them are affordable. */
export async function simulateNoisyLearners(
  noise: Noise,
  peers: number,
  options: SimulateOptions,
): Promise<NoiseResult> {
  const nextStep = stepsOf(noise);
  const meter = new RateMeter(noise);
  const results = await simulate(
    {
      tensors: { w: new Float32Array(noise.parameters).fill(0.5) },
      peers,
      batchSize: 1,
      limits: { samples: peers * noise.steps },
      createLearner: (weights) => ({
        train({ steps }) {
          for (let step = 0; step < steps; step++) weights.applyStep(nextStep());
          return 1;
        },
        evaluate: () => ({ loss: 1 }),
      }),
    },
    { ...options, onEvent: meter.onEvent },
  );
  return meter.result(results.map(({ report }) => report));
}

function stepsOf({ parameters }: Noise): () => Float32Array {
  const random = seededRandom('steps');
  const values = Float32Array.from({ length: 2 * parameters }, () => 1e-3 * (random.uniform() - 0.5));
  return () => values.subarray(random.below(parameters)).subarray(0, parameters);
}

class RateMeter {
  readonly #steps: number;
  readonly #spans = new Map<string, Record<'first' | 'last', Progress & { atMs: number }>>();

  constructor({ steps }: Noise) {
    this.#steps = steps;
  }

  readonly onEvent = (event: PeerEvent): void => {
    if (event.type !== 'progress') return;
    const last = { ...event.progress, atMs: event.atMs };
    const span = this.#spans.get(event.peer);
    const isTraining =
      last.samples >= this.#steps / 2 && last.samples < this.#steps && last.samples !== span?.last.samples;
    if (isTraining) this.#spans.set(event.peer, { first: span?.first ?? last, last });
  };

  result(endings: readonly { readonly complete?: boolean | undefined; readonly fingerprint: string }[]): NoiseResult {
    const spans = [...this.#spans.values()].filter(({ first, last }) => first !== last);
    const ratesOf = (total: (progress: Progress) => number) =>
      spans.map(({ first, last }) => (1000 * (total(last) - total(first))) / (last.atMs - first.atMs));
    return {
      publishedPerSecond: ratesOf(({ footprint }) => footprint!.publishedBytes),
      sentPerSecond: ratesOf(({ bytesSent }) => bytesSent),
      isOneModel: endings.every(({ complete, fingerprint }) => complete && fingerprint === endings[0]!.fingerprint),
    };
  }
}
