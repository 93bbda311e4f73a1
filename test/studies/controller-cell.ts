import { layers, sequential } from '@tensorflow/tfjs-layers';
import type { PeerEvent } from '../../peer/events/events.ts';
import type { LinkSettings } from '../../protocols/transports/simulated/link-settings.ts';
import type { Fault } from '../../runner/simulator/faults.ts';
import { runVirtualSwarm } from '../../runner/simulator/trainer-swarm.ts';
import { resolveScenario, type ScenarioDefinition } from '../../scenarios/define-scenario.ts';
import { manifestOf } from '../../scenarios/manifest.ts';
import { chooseBackend } from '../../src/compute/backends.ts';
import { createCompute } from '../../src/compute/tensorflow-compute.ts';
import { digitsDataset } from '../../src/data/builtin/digits.ts';
import { evaluationSamples } from '../../src/data/evaluation-samples.ts';
import { seededRandom } from '../../src/support/random.ts';

/** A swarm on a network: 784-32-10 on digits, batch 16, four peers that take 20 ms a step. */
export interface Cell {
  /** Of each peer's uplink; 30 to 40 ms lie between two peers. */
  readonly mbits: number;
  readonly exchange: StudyExchange;
  readonly seed: number;
  /** Where it ends: the accuracy that more than half of the peers confirm, or after so many seconds. */
  readonly target: number;
  readonly seconds: number;
  /** From some moment after the first round's start, about, the uplinks are others. */
  readonly relink?: { readonly atSeconds: number; readonly mbits: number };
}

export type StudyExchange = NonNullable<ScenarioDefinition['exchange']>;

const PEERS = 4;
const BATCH = 16;
const STEP_MS = 20;
/** Swarm samples between two evaluations of a peer: 0.4 s of virtual time. */
const EVALUATION_SAMPLES = 20 * BATCH * PEERS;
const TEST_SAMPLES = 500;
const dataset = digitsDataset({ seed: 1, train: 6000, test: TEST_SAMPLES });
const samples = evaluationSamples(dataset, TEST_SAMPLES, seededRandom(1));

/** All peers' events, times in seconds from the first round's start. */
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

/** Evaluations, of all peers, over whose mean the accuracy is judged: two rounds of the swarm. */
const JUDGED = 2 * PEERS;

/** Seconds until the mean accuracy of the peers' latest evaluations reached `target`; null where it did not. */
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

/** Over so long a controller that tries whether the link carries more has gone up and down once. */
const AVERAGED_SECONDS = 5;
/** A setting has settled where what its steps tell, averaged, stays within this factor of its median from then on. */
const SETTLED_WITHIN = 2;

/** Seconds from `changeSeconds` until the last peer's setting has settled. */
export function settledSeconds(events: readonly PeerEvent[], changeSeconds: number): number {
  const names = new Set(events.map(({ peer }) => peer));
  const settled = [...names].map((name) => {
    const tuned = events.flatMap((event) => (event.type === 'tuned' && event.peer === name ? [event] : []));
    // Each second's: the share of all entries that a step tells.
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
