// Trains a classifier on a CSV file with two peers, then predicts new rows.
import { mkdir, writeFile } from 'node:fs/promises';
import { loadModel, run } from 'murmuration';

// Generate a small table. Use your own CSV, Excel, JSON Lines or Parquet file instead.
const lines = ['weight,color,fruit'];
for (let row = 0; row < 600; row++) {
  const jitter = (row * 37) % 41;
  const fruits = [`${140 + jitter},green,apple`, `${50 + jitter},green,lime`, `${80 + jitter},yellow,lemon`];
  lines.push(fruits[row % 3]);
}
await mkdir('runs/examples', { recursive: true });
await writeFile('runs/examples/fruit.csv', lines.join('\n'));

// Tables get a default model and optimizer. Numbers are standardized, and categories are one-hot encoded.
const summary = await run({
  name: 'fruit',
  peers: 2,
  data: { kind: 'table', path: 'runs/examples/fruit.csv', target: 'fruit' },
  target: { value: 0.99 },
  limits: { epochs: 50 },
});
console.log(`accuracy: ${summary.finalAccuracy?.median}`);

const model = await loadModel(summary.peers[0].file);
const { predictions } = await model.predict([
  { weight: 165, color: 'green' },
  { weight: 60, color: 'green' },
  { weight: 100, color: 'yellow' },
]);
console.log(`predictions: ${predictions.map((prediction) => prediction.class).join(', ')}`);
