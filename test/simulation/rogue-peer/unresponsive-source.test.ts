import { expect, test } from 'vitest';
import { resolveExchange } from '../../../peer/strategies/exchange-settings.ts';
import type { Fault } from '../../../runner/simulator/faults.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { drawSwarm } from '../../campaign/draw-swarm.ts';
import { syntheticWorkload } from '../../campaign/synthetic-workload.ts';
import { expectExactlyOnce, runAudited } from '../law.ts';
import { intruder } from './intruder.ts';

const { components, subject } = syntheticWorkload;
const drawn = drawSwarm(1, subject).manifest;
const LAST = 5;

/**
 * Runs six peers and a rogue that ignores subscriptions, from which the others request a silent peer's updates. Returns
 * the number of distinct final version vectors.
 */
async function besideMute(topology: 'direct' | 'gossip', faults: readonly Fault[]): Promise<number> {
  const manifest: Manifest = {
    ...drawn,
    peers: LAST + 1,
    exchange: resolveExchange({
      ...drawn.exchange,
      strategy: 'partial',
      topology,
      feeds: 2,
      localSteps: 1,
      staleness: 8,
    }),
    limits: { samples: (LAST + 1) * 100, seconds: 300 },
  };
  const outcome = await runAudited(components, {
    manifest,
    link: { latencyMs: 5, jitterMs: 5 },
    model: { stepMs: 200, evaluationMs: 5 },
    faults,
    checkpointSeconds: 1,
    accompany: intruder({ manifest, peers: manifest.peers }, {}),
  });
  expectExactlyOnce(outcome);
  return new Set(outcome.reports.map(({ vector }) => JSON.stringify(Object.entries(vector).sort()))).size;
}

test('all peers get the updates of a returning peer, even after requesting them from an unresponsive one', async () => {
  const faults: Fault[] = [
    { kind: 'crash', peer: LAST, atMs: 6_000 },
    { kind: 'start', peer: LAST, atMs: 13_000 },
  ];
  expect(await besideMute('direct', faults)).toBe(1);
});

test('with gossip, the last updates of a departed peer reach all peers despite an unresponsive relay', async () => {
  const faults: Fault[] = [
    { kind: 'block', from: [LAST], to: [1, 2, 3, 4], atMs: 6_000 },
    { kind: 'crash', peer: LAST, atMs: 8_000 },
  ];
  expect(await besideMute('gossip', faults)).toBe(1);
});
