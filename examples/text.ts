// Trains a character-level transformer on a text file, then generates text.
import { mkdir, writeFile } from 'node:fs/promises';
import { loadModel, run, transformer } from 'murmuration';

// The model memorizes this sentence in seconds. Use your own text file or folder instead.
await mkdir('runs/examples', { recursive: true });
await writeFile('runs/examples/fox.txt', 'the quick brown fox jumps over the lazy dog.\n'.repeat(500));

const summary = await run(
  {
    name: 'fox',
    peers: 2,
    mode: 'simulated',
    model: ({ outputShape }) =>
      transformer({ vocabulary: outputShape[1], context: 16, width: 32, heads: 2, blocks: 1 }),
    data: { kind: 'text', path: 'runs/examples/fox.txt', context: 16, test: 64 },
    training: { optimizer: 'adam', batchSize: 8, learningRate: 0.01 },
    exchange: { strategy: 'partial', localSteps: 2, partitions: 1, density: 0.1, warmup: [] },
    target: { metric: 'loss', value: 0.15 },
    limits: { samples: 8_000 },
  },
  {
    onEvent(event) {
      if (event.type === 'evaluation' && event.index === 0) {
        console.log(`${event.swarmSamples} samples: loss ${event.loss?.toFixed(3)}`);
      }
    },
  },
);

const model = await loadModel(summary.peers[0].file);
console.log(await model.generate('the quick', { length: 35, temperature: 0 }));
