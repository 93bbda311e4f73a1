import { expect, test } from 'vitest';
import { type PoisonedSwarm, runPoisoned } from '../studies/poisoned-swarm.ts';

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

test('two of seven peers that poison are voted out, also where updates come through others', async () => {
  const outcome = await runPoisoned(swarm, '');
  expect(outcome).toMatchObject({ expelled: ['peer-5', 'peer-6'], areEqual: true });
  // Without them it is 0.88; where nobody is expelled the run diverges.
  expect(outcome.accuracy).toBeGreaterThan(0.85);
});
