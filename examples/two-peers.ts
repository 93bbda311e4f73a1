// Plans a run and starts its peers separately. In a real deployment, each startPeer call runs on its own machine.
import { loadModel, plan, startPeer } from 'murmuration';

// Copy the manifest to every machine. All need the same key, which they have if they share your home folder.
const { manifestFile } = await plan(
  {
    name: 'two-peers',
    peers: 2,
    model: 'mlp-100',
    data: { kind: 'digits', train: 4_000, test: 500 },
    target: { value: 0.8 },
    limits: { epochs: 20 },
  },
  { out: 'runs/examples/manifest.json' },
);

// Port 0 picks a free port. To accept peers from other machines, listen on /ip4/0.0.0.0/tcp/4001.
const options = { listen: ['/ip4/127.0.0.1/tcp/0'], models: 'runs/examples/models', threads: 1 };
const first = await startPeer(manifestFile, { ...options, shards: [0] });
const second = await startPeer(manifestFile, { ...options, shards: [1], join: first.addresses });

const [result] = await Promise.all([first.finished, second.finished]);
console.log(`converged: ${result.converged}`);

const model = await loadModel(result.reports[0].file);
const { accuracy } = await model.evaluate('digits');
console.log(`accuracy: ${accuracy}`);
