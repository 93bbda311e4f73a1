import type { SwarmConfig } from '../../../src/config/swarm-config.ts';
import type { OriginKey } from '../../../src/sum/origin.ts';
import { sleep } from '../../../src/system/clock.ts';
import { Rogue, type RogueInit } from '../../support/rogue.ts';
import type { TrainerSwarmInit } from '../../support/trainer-swarm.ts';

const ROGUE_STARTS_MS = 300;

export interface Behavior extends Pick<RogueInit, 'serve' | 'mute'> {
  /** Runs once the rogue is connected to all peers. `published` counts the honest peers' updates so far. */
  readonly act?: (rogue: Rogue, published: ReadonlyMap<OriginKey, number>) => Promise<void>;
}

/** Adds a rogue peer with the given behavior to a run, shortly after the start. */
export function intruder(
  { manifest, peers }: Pick<SwarmConfig, 'manifest' | 'peers'>,
  { act, ...behavior }: Behavior,
  published: ReadonlyMap<OriginKey, number> = new Map(),
): NonNullable<TrainerSwarmInit['accompany']> {
  return (_peers, clock, hub) =>
    clock.after(ROGUE_STARTS_MS, async () => {
      const network = hub.network('rogue');
      const rogue = new Rogue({ network, clock, manifest, ...behavior });
      await network.start();
      for (let peer = 0; peer < peers; peer++) await network.dial(`/simulated/peer-${peer}`);
      await sleep(clock, 50);
      // The rogue's actions fail once it is disconnected or the run is over.
      void rogue.keepSaying().catch(() => {});
      await act?.(rogue, published).catch(() => {});
    });
}
