// Measures the time to convergence of two simulated peers on slow links, and of one machine with all the data.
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
  { strategies: ['adaptive', 'one-machine'], links: ['10mbit'], steps: ['50ms'], seeds: 1 },
);

for (const { name, seconds } of result.rows) {
  console.log(`${name}: ${seconds?.mean.toFixed(1)} s`);
}
