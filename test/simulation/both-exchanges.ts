import { describe } from 'vitest';
import type { Manifest } from '../../trainer/manifest.ts';
import { withBothExchanges } from './small-swarm.ts';

/** Runs a suite with the default exchange, and in the slow suite also with the manifest's pinned plan. */
export function describeBothExchanges(pinned: Manifest, suite: (manifest: Manifest) => void): void {
  for (const [name, manifest] of withBothExchanges(pinned)) {
    describe(`with ${name}`, { tags: manifest === pinned ? ['slow'] : [] }, () => suite(manifest));
  }
}
