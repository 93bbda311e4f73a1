import type { Benchmark } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { measure, type Run, resultOf } from './paced-runs.ts';

const PEERS = 16;
const BITS_PER_RECEIVER = 0.05;
const COMMON = { rate: 0.004, seed: 1, peers: PEERS, steps: 600 } as const;
const RUNS: readonly Run[] = [
  { ...COMMON, system: 'alone' },
  { ...COMMON, system: 'ddp' },
  { ...COMMON, system: 'swarm', bits: BITS_PER_RECEIVER * (PEERS - 1) },
];

/** Measures sixteen PyTorch peers on a slow link. */
export const sixteenPeers: Benchmark = {
  name: 'sixteen-peers',
  minutes: 6,
  async run(options) {
    await measure(RUNS, options);
    const [alone, ddp, swarm] = await Promise.all(RUNS.map((run) => resultOf(run, options)));
    if (!alone || !ddp || !swarm) return NOT_MEASURED;
    const gain = `${Math.round((100 * (alone.loss - swarm.loss)) / (alone.loss - ddp.loss))}%`;
    return markdownTable([
      ['bits sent per receiver', 'alone', 'DDP', 'swarm', 'gain'],
      [...[swarm.bits / (PEERS - 1), alone.loss, ddp.loss, swarm.loss].map((value) => value.toFixed(3)), gain],
    ]);
  },
};
