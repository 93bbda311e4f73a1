// Simulates two exchange strategies over slow links, and prints the time and bytes that each needs to reach the target.
import { compare } from 'murmuration';

const [result] = await compare(
  {
    name: 'slow-links',
    peers: 2,
    model: 'mlp-100',
    data: { kind: 'digits', train: 4_000, test: 500 },
    target: { value: 0.7 },
    limits: { epochs: 10 },
  },
  // Use more seeds to get confidence intervals.
  { strategies: ['partial', 'dense'], links: ['10mbit'], seeds: 1 },
);

for (const { name, timeToTargetSeconds, bytesToTarget } of result.systems) {
  console.log(`${name}: ${timeToTargetSeconds?.mean.toFixed(1)} s, ${bytesToTarget?.mean} bytes`);
}
