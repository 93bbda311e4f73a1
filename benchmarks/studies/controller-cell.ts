import { layers, sequential } from '@tensorflow/tfjs-layers';
import type { PeerEvent } from '../../peer/events/events.ts';
import type { LinkSettings } from '../../protocols/transports/simulated/link-settings.ts';
import type { Fault } from '../../runner/simulator/faults.ts';
import { seededRandom } from '../../src/support/random.ts';
import { runVirtualSwarm } from '../../test/support/trainer-swarm.ts';
import { chooseBackend } from '../../trainer/compute/backends.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import { resolveScenario, type ScenarioDefinition } from '../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../trainer/resolver/manifest.ts';

/** One simulated run: a 784-32-10 model on digits, batch size 16, and four peers that take 20 ms per step. */
export interface Cell {
  /** The speed of each peer's uplink in Mbit/s. Latency is 30 to 40 ms. */
  readonly mbits: number;
  readonly exchange: StudyExchange;
  readonly seed: number;
  /** The run stops when more than half of the peers confirm this accuracy, or after `seconds`. */
  readonly target: number;
  readonly seconds: number;
  /** Changes the uplink speed about this long after training starts. */
  readonly relink?: { readonly atSeconds: number; readonly mbits: number };
}

export type StudyExchange = NonNullable<ScenarioDefinition['exchange']>;

const PEERS = 4;
const BATCH = 16;
const STEP_MS = 20;
/** The swarm samples between two evaluations of a peer, which is 0.4 s of virtual time. */
const EVALUATION_SAMPLES = 20 * BATCH * PEERS;
const TEST_SAMPLES = 500;
const dataset = digitsDataset({ seed: 1, train: 6000, test: TEST_SAMPLES });
const samples = evaluationSamples(dataset, TEST_SAMPLES, seededRandom(1));

/** Runs a cell and returns all events, with times relative to the start of training. */
export async function runCell({ mbits, exchange, seed, target, seconds, relink }: Cell): Promise<readonly PeerEvent[]> {
  await chooseBackend('wasm');
  const definition: ScenarioDefinition = {
    name: 'study',
    seed,
    peers: PEERS,
    model: () =>
      sequential({
        layers: [layers.dense({ inputShape: [784], units: 32, activation: 'relu' }), layers.dense({ units: 10 })],
      }),
    training: { batchSize: BATCH, learningRate: 0.1, momentum: 0.9, schedule: 'constant' },
    exchange,
    evaluation: { everySamples: EVALUATION_SAMPLES, samples: TEST_SAMPLES },
    target: { value: target },
    limits: { samples: 1e9, seconds },
  };
  const manifest = await manifestOf(resolveScenario(definition), process.cwd());
  const compute = await createCompute({ topology: manifest.model.topology, backend: 'wasm' });
  const model = { stepMs: STEP_MS, evaluationMs: 0 };
  try {
    const faults: Fault[] =
      relink === undefined ? [] : [{ kind: 'relink', atMs: 1000 * relink.atSeconds, link: linkOf(relink.mbits) }];
    const init = { manifest, link: linkOf(mbits), model, faults };
    const { events } = await runVirtualSwarm({ compute, dataset, samples }, init);
    const startMs = events.find(({ type }) => type === 'started')!.atMs;
    return events.map((event) => ({ ...event, atMs: event.atMs - startMs }));
  } finally {
    compute.dispose();
  }
}

function linkOf(mbits: number): LinkSettings {
  return { latencyMs: 30, jitterMs: 10, bytesPerSecond: (mbits * 1e6) / 8 };
}

/** The number of recent evaluations that are averaged: two per peer. */
const JUDGED = 2 * PEERS;

/** The seconds until the mean of the latest evaluations reached `target`, or null if it never did. */
export function secondsToTarget(events: readonly PeerEvent[], target: number): number | null {
  const scores: number[] = [];
  for (const event of events) {
    if (event.type !== 'evaluation') continue;
    scores.push(event.accuracy!);
    const latest = scores.slice(-JUDGED);
    if (latest.length === JUDGED && latest.reduce((sum, score) => sum + score, 0) / JUDGED >= target) {
      return event.atMs / 1000;
    }
  }
  return null;
}

/** The averaging window, long enough for one cycle of the controller probing for more bandwidth. */
const AVERAGED_SECONDS = 5;
/** A setting has settled once its averaged send fraction stays within this factor of its median. */
const SETTLED_WITHIN = 2;

/** Seconds from `changeSeconds` until the last peer's setting has settled. */
export function settledSeconds(events: readonly PeerEvent[], changeSeconds: number): number {
  const names = new Set(events.map(({ peer }) => peer));
  const settled = [...names].map((name) => {
    const tuned = events.flatMap((event) => (event.type === 'tuned' && event.peer === name ? [event] : []));
    // The fraction of all weights sent per step, sampled once per second.
    const telling: number[] = [];
    for (let second = changeSeconds; 1000 * second < tuned.at(-1)!.atMs; second++) {
      const { density, partitions, localSteps } = tuned.findLast(({ atMs }) => atMs <= 1000 * second) ?? tuned[0]!;
      telling.push(density / partitions / localSteps);
    }
    const averages = telling.map((_, second) => {
      const lately = telling.slice(Math.max(0, second + 1 - AVERAGED_SECONDS), second + 1);
      return lately.reduce((sum, each) => sum + each, 0) / lately.length;
    });
    const late = averages.slice(averages.length >> 1).sort((one, other) => one - other);
    const median = late[late.length >> 1]!;
    return 1 + averages.findLastIndex((each) => each > SETTLED_WITHIN * median || each < median / SETTLED_WITHIN);
  });
  return Math.max(...settled);
}
