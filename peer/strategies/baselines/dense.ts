import { denseFp32Codec } from '../../../src/codecs/dense.ts';
import { MAX_PARTITIONS } from '../../../src/config/swarm-config.ts';
import { allEntries } from '../all-entries.ts';
import type { PinnedStrategy } from '../strategy.ts';
import { AssumedSwarmClock, withoutUpdates } from './isolation.ts';

/** Synchronous SGD without compression: every peer sends every step to every other peer in float32. */
export const dense: PinnedStrategy = {
  isShared: true,
  settable: ['contribution'],
  fixed: { localSteps: 1, partitions: 1, density: 1, warmup: [], staleness: 1 },
  settings: () => () => ({ localSteps: 1, partitions: 1, density: 1 }),
  lookahead: 1,
  encode: allEntries,
};

/**
 * Ako: after every step, a peer sends one whole partition of its accumulated steps. By default, it has the fewest
 * partitions that fit the link (Watcharapichat et al., SoCC 2016).
 */
export const ako: PinnedStrategy = {
  isShared: true,
  followsLink: true,
  settable: ['partitions', 'contribution', 'staleness'],
  fixed: { localSteps: 1, density: 1, warmup: [], lookahead: 1 },
  settings:
    ({ exchange, layout: { size } }) =>
    (_, linkBytesPerStep = Number.POSITIVE_INFINITY) => {
      const fitting = Math.ceil((Float32Array.BYTES_PER_ELEMENT * size) / linkBytesPerStep);
      const measured = Math.max(1, Math.min(fitting, size, MAX_PARTITIONS));
      return { localSteps: 1, partitions: exchange.followsLink ? measured : exchange.partitions, density: 1 };
    },
  encode: allEntries,
};

/** No communication: each peer applies only its own updates, and so trains its own model. */
export const none: PinnedStrategy = {
  isShared: false,
  isIsolated: true,
  createCoordinator: withoutUpdates,
  createSwarmClock: (members, config) => new AssumedSwarmClock(members, config),
  settable: ['localSteps'],
  fixed: {},
  settings:
    ({ exchange }) =>
    () => ({ localSteps: exchange.localSteps, partitions: 1, density: 1 }),
  lookahead: 1,
  // The update is never sent, so it needs no payload.
  encode: ({ accumulator }) => ({
    code: denseFp32Codec.id,
    encoded: { magnitudes: [], payload: new Uint8Array(0) },
    delta: { positions: null, offset: 0, values: accumulator.roundResidual() },
  }),
};
