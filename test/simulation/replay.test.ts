import { expect, test } from 'vitest';
import { resolveExchange } from '../../peer/strategies/exchange-settings.ts';
import { strategies, strategyNamed } from '../../peer/strategies/registry.ts';
import type { VirtualSwarmResult } from '../../runner/simulator/virtual-swarm.ts';
import type { ScenarioDefinition } from '../../trainer/resolver/define-scenario.ts';
import { runVirtualSwarm, type TrainerSwarmInit } from '../support/trainer-swarm.ts';
import { digits, fourPeers, prepared, samplesOf } from './small-swarm.ts';

const { dataset, samples } = digits({ train: 1_000, test: 200 }, 100);
const definition: ScenarioDefinition = { ...fourPeers, name: 'replay', limits: { samples: samplesOf(60) } };

/** Latency varies per message, so that a crash happens while some updates are in flight. */
const surroundings = { link: { latencyMs: 5, jitterMs: 30 }, model: { stepMs: 10, evaluationMs: 5 } };

async function swarm(
  overrides: Partial<ScenarioDefinition>,
  faults: TrainerSwarmInit['faults'] = [],
): Promise<VirtualSwarmResult> {
  const { manifest, compute } = await prepared({ ...definition, ...overrides });
  try {
    return await runVirtualSwarm({ compute, dataset, samples }, { manifest, ...surroundings, faults });
  } finally {
    compute.dispose();
  }
}

test('the same seed gives byte-identical event logs and replicas, and another seed does not', async () => {
  const first = await swarm({ seed: 7 });
  const second = await swarm({ seed: 7 });
  const other = await swarm({ seed: 8 });
  expect(JSON.stringify(second.events)).toBe(JSON.stringify(first.events));
  expect(second.replicas.map((replica) => Buffer.from(replica.buffer).toString('base64'))).toEqual(
    first.replicas.map((replica) => Buffer.from(replica.buffer).toString('base64')),
  );
  expect(JSON.stringify(other.events)).not.toBe(JSON.stringify(first.events));
  expect(other.replicas[0]).not.toEqual(first.replicas[0]);
});

test.each([...strategies.keys()])(
  '%s trains, and all peers finish with equal shared weights',
  { tags: 'slow' },
  async (strategy) => {
    const { defaults, isShared } = strategyNamed(strategy);
    const { reports, replicas, events } = await swarm({
      exchange: resolveExchange({ ...fourPeers.exchange, ...defaults, strategy }) as ScenarioDefinition['exchange'] &
        object,
    });
    for (const report of reports) {
      expect(report.fingerprintHolds).toBe(true);
      // Ako sends one partition per step, so it has made little progress by now.
      expect(report.accuracy).toBeGreaterThan(strategy === 'ako' ? 0.2 : 0.4);
      expect(report.invalidMessages).toBe(0);
    }
    expect(events.filter(({ type }) => type === 'warning')).toEqual([]);
    for (const [k, replica] of replicas.entries()) {
      if (k > 0)
        expect(Buffer.compare(Buffer.from(replica.buffer), Buffer.from(replicas[0]!.buffer)) === 0).toBe(isShared);
      if (isShared) expect(reports[k]!.vector).toEqual(reports[0]!.vector);
      expect(reports[k]!.published > 0).toBe(isShared);
    }
  },
);

test('updates that a crashed peer sent to only some peers reach all of them through the update logs', async () => {
  const { reports, replicas, events } = await swarm({ seed: 3 }, [{ kind: 'crash', peer: 3, atMs: 700 }]);
  expect(reports).toHaveLength(3);
  const crashed = Object.keys(reports[0]!.vector).find((origin) => origin.startsWith('peer-3/'))!;
  expect(reports[0]!.vector[crashed]).toBeGreaterThan(5);
  const silent = events.flatMap((event) => (event.type === 'member' && event.state === 'silent' ? [event.member] : []));
  expect(silent.filter((peer) => peer === 'peer-3')).toHaveLength(3);
  for (const [k, report] of reports.entries()) {
    expect(report.vector).toEqual(reports[0]!.vector);
    expect(replicas[k]).toEqual(replicas[0]);
    expect(report.rounds).toBeGreaterThan(50);
  }
});
