import type { VirtualPeer } from '../../runner/simulator/virtual-peer.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import { runVirtualSwarm, type TrainerSwarmInit, type VirtualSwarmComponents } from '../support/trainer-swarm.ts';
import type { Checker, Ending, SwarmState } from './checker.ts';
import { Instrumentation } from './instrumentation.ts';
import { PublishedUpdates } from './published-updates.ts';

/** The virtual time between invariant checks. */
const LOOK_EVERY_MS = 2_000;
/** A swarm that runs this long past its time limit counts as hung. */
const GRACE_MS = 120_000;

/** A violated invariant. */
export interface Violation {
  readonly checker: string;
  readonly problem: string;
}

/** Simulates a swarm and returns the first violation that each checker found. */
export async function attempt(
  components: VirtualSwarmComponents,
  init: TrainerSwarmInit,
  checkers: readonly Checker[],
): Promise<readonly Violation[]> {
  const published = new PublishedUpdates(components.compute.layout, fixedPointUnit(init.manifest.exchange.latticeBits));
  const watch = new Instrumentation();
  const violations = new Map<string, Violation>();
  const note = (checker: string, problems: Iterable<string>) => {
    for (const problem of problems) if (!violations.has(checker)) violations.set(checker, { checker, problem });
  };
  const limitMs = 1000 * init.manifest.limits.seconds! + GRACE_MS;
  let peers: readonly VirtualPeer[] = [];
  const sight = (): SwarmState => ({ peers: peers.flatMap((peer) => watch.sightOf(peer)), published });
  const look = () => {
    const seen = sight();
    for (const { name, checkRunning } of checkers) if (checkRunning !== undefined) note(name, checkRunning(seen));
  };
  const accompany: TrainerSwarmInit['accompany'] = (all, clock, hub) => {
    peers = all;
    const endMs = clock.nowMs() + limitMs;
    const again = () => {
      look();
      if (clock.nowMs() < endMs) clock.after(LOOK_EVERY_MS, again);
    };
    clock.after(LOOK_EVERY_MS, again);
    init.accompany?.(all, clock, hub);
  };
  try {
    const result = await runVirtualSwarm(components, {
      ...init,
      limitMs,
      accompany,
      watch,
      onPublished: (update) => published.add(update),
    });
    look();
    const origins = sight().peers.map(({ accumulator }) => accumulator.origin);
    const ending: Ending = { ...sight(), init, result, origins };
    for (const { name, checkFinal } of checkers) if (checkFinal !== undefined) note(name, checkFinal(ending));
  } catch (error) {
    note('failure', [error instanceof Error ? (error.stack ?? error.message) : String(error)]);
  }
  note('watch', watch.findings);
  return [...violations.values()];
}
