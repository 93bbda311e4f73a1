import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '../../api/run.ts';
import type { RunEvent } from '../../runner/events/event-sink.ts';
import type { Summary } from '../../runner/trainer/results/trainer-summary.ts';
import type { ScenarioDefinition } from '../../scenarios/resolution/define-scenario.ts';
import type { Cell, CurvePoint, Measurement, SwarmCost } from './cells.ts';
import { mean } from './mean.ts';
import type { Inputs, SimulatedWorkload } from './workloads.ts';

const STEP_MS = 100;
const REFERENCE_MBITS = 1000;
const CURVE_POINTS = 10;
/** At least the size of every test set, so that a curve is comparable with the final scores. */
const CURVE_SAMPLES = 10_000;

/** Simulates one cell in this process. */
export async function simulateCell(workload: SimulatedWorkload, cell: Cell, inputs: Inputs): Promise<Measurement> {
  const out = await mkdtemp(join(tmpdir(), 'murmur-suite-'));
  const events: RunEvent[] = [];
  try {
    const summary = await run(scenarioOf(workload, cell, inputs), { out, onEvent: (event) => events.push(event) });
    const score = summary.finalScore!.median;
    if (cell.run === 'alone') return { score };
    if (cell.run === 'synchronous') return { score, curve: curveOf(workload, events) };
    if (!summary.fingerprintsEqual) throw new Error('the peers finished with different weights');
    return { score, cost: costOf(workload, summary, events) };
  } finally {
    await rm(out, { recursive: true });
  }
}

function scenarioOf(workload: SimulatedWorkload, cell: Cell, inputs: Inputs): ScenarioDefinition {
  const { name, metric, peers, batchSize, samples, trainingSetSize } = workload;
  const fields = workload.scenario(inputs);
  const mbits = typeof cell.run === 'number' ? cell.run : REFERENCE_MBITS;
  const swarm: ScenarioDefinition = {
    ...fields,
    name,
    seed: cell.seed,
    peers,
    mode: 'simulated',
    // The default backend of simulations is reproducible across processors, but too slow for the suite's 45 minutes.
    backend: 'native',
    training: { ...fields.training, batchSize },
    target: { metric, value: metric === 'accuracy' ? 1 : 0 },
    limits: { samples },
    // Only the final model is evaluated.
    evaluation: { everySamples: 100 * samples },
    simulation: { step: { ms: STEP_MS }, evaluationMs: 0, links: { uplinkMbits: mbits, downlinkMbits: mbits } },
  };
  if (typeof cell.run === 'number') return swarm;
  if (cell.run === 'alone') {
    const alone = { ...swarm, exchange: { strategy: 'none' } } as const;
    if (trainingSetSize === undefined) return alone;
    const data = { ...fields.data, train: trainingSetSize / peers };
    return { ...alone, peers: 1, data, limits: { samples: samples / peers } };
  }
  const evaluation = { everySamples: samples / CURVE_POINTS, samples: CURVE_SAMPLES };
  // One process would draw its batches from all labels at once, rather than a part from each shard.
  if (fields.data?.labelsPerPeer) return { ...swarm, evaluation, exchange: { strategy: 'all-reduce' } };
  const training = { ...fields.training, batchSize: peers * batchSize };
  return { ...swarm, evaluation, peers: 1, training, exchange: { strategy: 'dense' } };
}

function curveOf({ metric, peers, batchSize }: SimulatedWorkload, events: readonly RunEvent[]): CurvePoint[] {
  const evaluations = events.filter((event) => event.type === 'evaluation');
  return evaluations
    .filter(({ peer }) => peer === evaluations[0]!.peer)
    .map((event) => ({ step: event.swarmSamples / (peers * batchSize), score: event[metric]! }));
}

function costOf({ peers, batchSize }: SimulatedWorkload, summary: Summary, events: readonly RunEvent[]): SwarmCost {
  const steps = mean(summary.peers.map(({ samples }) => samples! / batchSize));
  const lastTimesMs = (type: RunEvent['type']) => [
    ...new Map(events.filter((event) => event.type === type).map(({ peer, atMs }) => [peer, atMs])).values(),
  ];
  return {
    parameters: Math.round(summary.bytes.denseEquivalent! / (4 * steps * peers * (peers - 1))),
    steps,
    seconds: (mean(lastTimesMs('evaluation')) - mean(lastTimesMs('started'))) / 1000,
    computeSeconds: mean(summary.peers.map(({ computeSeconds }) => computeSeconds!)),
    bytes: summary.bytes.wireSent,
  };
}
