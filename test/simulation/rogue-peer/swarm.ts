import { afterAll, expect } from 'vitest';
import type { VirtualSwarmResult } from '../../../runner/simulator/virtual-swarm.ts';
import type { OriginKey } from '../../../src/sum/origin.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import { runVirtualSwarm } from '../../support/trainer-swarm.ts';
import { digits, fourPeers, prepared, samplesOf, withDefaultExchange } from '../small-swarm.ts';
import { type Behavior, intruder } from './intruder.ts';

export const PEERS = fourPeers.peers;
export const ROUNDS = 40;
const LEAST_ROUNDS = 0.75 * ROUNDS;
/** Maximum number of warnings about one rogue before it is banned: a few of each kind. */
const MAX_WARNINGS = 12;
/** Windows and rate limits bound the memory that a rogue can use. The swarm and TensorFlow.js use most of this. */
const MAX_GROWTH_BYTES = 2 ** 28;

const { dataset, samples } = digits({ train: 400, test: 100 }, 50);
const { manifest, compute } = await prepared({
  ...fourPeers,
  name: 'rogue',
  exchange: { ...fourPeers.exchange, staleness: 8 },
  limits: { samples: samplesOf(ROUNDS) },
});
afterAll(() => compute.dispose());

export { manifest };
export const { layout } = modelSpecOf(manifest.model.topology);

/** Runs four honest peers and one rogue with the given behavior. */
function swarmWith(behavior: Behavior, manifest: Manifest): Promise<VirtualSwarmResult> {
  const published = new Map<OriginKey, number>();
  return runVirtualSwarm(
    { compute, dataset, samples },
    {
      manifest,
      link: { latencyMs: 5, jitterMs: 5 },
      model: { stepMs: 10, evaluationMs: 5 },
      onPublished: ({ origin }) => published.set(origin, (published.get(origin) ?? 0) + 1),
      accompany: intruder({ manifest, peers: PEERS }, behavior, published),
    },
  );
}

/**
 * Checks that the rogue harms neither own loops, nor the built-in trainer with the default exchange or a pinned plan.
 * Returns the last of these runs.
 */
export async function expectUnharmed(behavior: Behavior, { leastRounds = LEAST_ROUNDS } = {}) {
  await expectLoopsUnharmed(behavior);
  const leastSteps = leastRounds * fourPeers.exchange.localSteps;
  await expectTrainersUnharmed(behavior, withDefaultExchange(manifest), leastSteps);
  return expectTrainersUnharmed(behavior, manifest, leastSteps);
}

/** Runs only the last swarm of `expectUnharmed`, for a behavior that the protocols stop before any exchange sees it. */
export function expectStoppedByProtocol(behavior: Behavior) {
  return expectTrainersUnharmed(behavior, manifest, LEAST_ROUNDS * fourPeers.exchange.localSteps);
}

/** Own loops wait in `finish` for every live peer that trains, so the rogue is cut off once they have taken their steps. */
async function expectLoopsUnharmed(behavior: Behavior): Promise<void> {
  const world = new LoopWorld();
  await world.run(async () => {
    const join = (shard: number) => world.join(`peer-${shard}`, { peers: PEERS, shard, join: 'peer-0', size: 500 });
    const loops = await Promise.all(Array.from({ length: PEERS }, (_, shard) => join(shard)));
    intruder(loops[0]!.config, behavior)([], world.clock, world.hub);
    await Promise.all(loops.map((loop) => loop.train(ROUNDS)));
    world.hub.cut('rogue');
    const results = await Promise.all(loops.map((loop) => loop.finish()));
    expect(new Set(results.map(({ report }) => report.fingerprint)).size).toBe(1);
    for (const loop of loops) {
      // The error starts at 0.3. A rogue may hold up all updates for the whole run, and counts in the mean of the steps.
      expect(loop.error).toBeLessThan(0.1);
      expect(loop.warnings.length).toBeLessThanOrEqual(MAX_WARNINGS);
    }
  });
}

/** Checks that the honest peers finish training, agree bit for bit, and print few warnings about the rogue. */
async function expectTrainersUnharmed(behavior: Behavior, manifest: Manifest, leastSteps: number) {
  const before = process.memoryUsage();
  const result = await swarmWith(behavior, manifest);
  const after = process.memoryUsage();
  const { events, reports, replicas } = result;
  expect(reports).toHaveLength(PEERS);
  const honest = (vector: Readonly<Record<string, number>>) =>
    Object.fromEntries(Object.entries(vector).filter(([origin]) => origin.startsWith('peer-')));
  for (const [k, report] of reports.entries()) {
    expect(report.localSteps).toBeGreaterThanOrEqual(leastSteps);
    expect(report.fingerprintHolds).toBe(true);
    expect(honest(report.vector)).toEqual(honest(reports[0]!.vector));
    expect(Object.keys(honest(report.vector))).toHaveLength(PEERS);
    expect(replicas[k]).toEqual(replicas[0]);
  }
  for (let peer = 0; peer < PEERS; peer++) {
    const told = events.filter((event) => event.type === 'warning' && event.peer === `peer-${peer}`);
    expect(told.length, JSON.stringify(told.slice(0, 3))).toBeLessThanOrEqual(MAX_WARNINGS);
  }
  const grown = after.heapUsed + after.external - before.heapUsed - before.external;
  expect(grown).toBeLessThan(MAX_GROWTH_BYTES);
  return result;
}

/** Counts the honest peers that issued a warning with this code. */
export const peersWarning = ({ events }: VirtualSwarmResult, code: string) =>
  new Set(events.flatMap((event) => (event.type === 'warning' && event.code === code ? event.peer : []))).size;
