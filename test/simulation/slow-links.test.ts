import { afterAll, expect, test } from 'vitest';
import { peerOf } from '../../src/sum/origin.ts';
import { runVirtualSwarm } from '../support/trainer-swarm.ts';
import { digits, fourPeers, prepared, samplesOf } from './small-swarm.ts';

const { dataset, samples } = digits({ train: 1_000, test: 200 }, 100);
const { manifest, compute } = await prepared({
  ...fourPeers,
  name: 'slow-links',
  peers: 8,
  exchange: { strategy: 'dense' },
  limits: { samples: samplesOf(25) },
});
afterAll(() => compute.dispose());

test('synchronous peers stay in lockstep from the first round, even if sending an update takes many steps', async () => {
  // Dense updates are 38 kB, and sending one to all other peers takes 2 s.
  const published = new Map<string, number>();
  let mostAhead = 0;
  await runVirtualSwarm(
    { compute, dataset, samples },
    {
      manifest,
      link: { latencyMs: 1, bytesPerSecond: 125_000 },
      model: { stepMs: 5, evaluationMs: 5 },
      onPublished: ({ origin }) => {
        published.set(peerOf(origin), (published.get(peerOf(origin)) ?? 0) + 1);
        const rounds = [...published.values()];
        if (published.size === manifest.peers)
          mostAhead = Math.max(mostAhead, Math.max(...rounds) - Math.min(...rounds));
      },
    },
  );
  expect(published.size).toBe(manifest.peers);
  expect(mostAhead).toBeLessThanOrEqual(2);
});
