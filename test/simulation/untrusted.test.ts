/** @module-tag slow */
import { expect, test } from 'vitest';
import { type PoisonedSwarm, runPoisoned } from '../../benchmarks/studies/poisoned-swarm.ts';

const swarm: PoisonedSwarm = {
  peers: 7,
  poisoners: 2,
  attack: 'turned round, ten times as long',
  since: 0,
  untrusted: true,
  seed: 1,
  samples: 60_000,
  topology: 'gossip',
  data: { kind: 'digits', train: 8_000, test: 2_000 },
  backend: 'wasm',
};

test('two poisoning peers out of seven are voted out, even if updates are relayed', async () => {
  const outcome = await runPoisoned(swarm, '');
  expect(outcome).toMatchObject({ expelled: ['peer-5', 'peer-6'], areEqual: true });
  // Without the poisoning peers, the accuracy is 0.88. If they are not expelled, the run diverges.
  expect(outcome.accuracy).toBeGreaterThan(0.85);
});
