// Trains one model on three simulated peers that prune and quantize differently, and prints each replica's score and size.
import { run } from 'murmuration';

const summary = await run({
  name: 'mixed',
  mode: 'simulated',
  peers: 3,
  model: 'mlp-64',
  data: { kind: 'digits', train: 4_000, test: 500 },
  // Each list has one value per peer. The first peer stays dense.
  compression: { enabled: true, density: [1, 0.5, 0.2], levels: [null, 255, 16] },
  // Without a target, compression is spread over the whole run.
  limits: { epochs: 4 },
});

for (const { replica = 'dense', accuracy, replicaBytes } of summary.peers) {
  console.log(`${replica}: accuracy ${accuracy}, ${replicaBytes} bytes`);
}
