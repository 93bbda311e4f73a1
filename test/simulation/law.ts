import { expect } from 'vitest';
import type { VirtualPeer } from '../../runner/simulator/virtual-peer.ts';
import type { VirtualSwarmResult } from '../../runner/simulator/virtual-swarm.ts';
import { trainableLayout } from '../../src/config/variable-layout.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import type { SwarmState } from '../campaign/checker.ts';
import { applicableTo, fingerprints, law, ledger, once } from '../campaign/checkers.ts';
import { Instrumentation } from '../campaign/instrumentation.ts';
import { PublishedUpdates } from '../campaign/published-updates.ts';
import { runVirtualSwarm, type TrainerSwarmInit, type VirtualSwarmComponents } from '../support/trainer-swarm.ts';

/** The result of a simulated swarm, and the final state of its peers. */
export interface Outcome extends VirtualSwarmResult, SwarmState {
  readonly manifest: Manifest;
}

export async function runAudited(components: VirtualSwarmComponents, init: TrainerSwarmInit): Promise<Outcome> {
  const published = new PublishedUpdates(
    trainableLayout(components.compute.layout),
    fixedPointUnit(init.manifest.exchange.latticeBits),
  );
  const watch = new Instrumentation();
  let all: readonly VirtualPeer[] = [];
  const result = await runVirtualSwarm(components, {
    ...init,
    watch,
    accompany: (peers, clock, hub) => {
      all = peers;
      init.accompany?.(peers, clock, hub);
    },
    onPublished: (update) => published.add(update),
  });
  return { ...result, manifest: init.manifest, published, peers: all.flatMap((peer) => watch.sightOf(peer)) };
}

/** Checks that each shared sum is the initial weights plus every update in its version vector, exactly once. */
export function expectExactlyOnce(outcome: Outcome): void {
  const { reports, replicas, peers } = outcome;
  for (const { checkRunning } of applicableTo(outcome.manifest, [law, fingerprints, ledger, once]))
    expect([...checkRunning!(outcome)]).toEqual([]);
  for (const [index, { vector, fingerprintHolds, invalidMessages }] of reports.entries()) {
    const { sum } = peers[index]!.accumulator;
    expect(Object.fromEntries(sum.vector.entries())).toEqual(vector);
    expect(replicas[index]).toEqual(sum.values);
    expect([fingerprintHolds, invalidMessages]).toEqual([true, 0]);
  }
}

/**
 * Checks the shared sums, and that all peers finished with the same updates. Only the `expected` warnings are allowed,
 * and those of a partition that healed.
 */
export function expectOneModel(outcome: Outcome, peers: number, expected = ['TOO_FAR_BEHIND']): void {
  expectExactlyOnce(outcome);
  const { reports, events } = outcome;
  expect(reports).toHaveLength(peers);
  for (const { vector, fingerprint } of reports) {
    expect(vector).toEqual(reports[0]!.vector);
    expect(fingerprint).toBe(reports[0]!.fingerprint);
  }
  const warnings = events.flatMap((event) => (event.type === 'warning' ? [event.code] : []));
  const healed = ['CUT_OFF', 'RECONNECTED'];
  expect(warnings.filter((code) => ![...expected, ...healed].includes(code))).toEqual([]);
}
