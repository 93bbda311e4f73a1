import { join } from 'node:path';
import { type Bench, type Row, SCRIPTS } from './bench.ts';
import { MLPS, MODELS, type ModelName, SCENARIO, scenarioVariables } from './models.ts';

const RUNS: readonly (readonly [ModelName, number])[] = [
  ['small-mlp', 100],
  ['large-mlp', 300],
  ['cnn', 300],
  ['separable', 100],
  ['small-gpt', 100],
  ['large-gpt', 20],
];
const STEPS = 100;

/** Times the commands that train. */
export async function* trainingCommands(bench: Bench): AsyncGenerator<Row> {
  for (const [model, steps] of RUNS) {
    const ours = await bench.murmur(['run', SCENARIO], scenarioVariables(bench, model, steps));
    const rival = await bench.rival('PyTorch', 'train', model, `${steps}`);
    yield { feature: '`run`', input: `${MODELS[model]}, ${steps} steps`, ...ours, rival };
  }
  for (const model of MLPS) {
    const input = `${MODELS[model]}, 2 × ${STEPS} steps`;
    const loop = [join(SCRIPTS, 'loop.py'), model, `${STEPS}`];
    const torchrun = [bench.python, '-m', 'torch.distributed.run', '--standalone', '--nproc-per-node=2'];
    const rival = { name: 'torchrun, DDP', seconds: (await bench.best([...torchrun, ...loop, 'ddp'])).seconds };
    const exec = await bench.murmur(['exec', '--peers=2', '--', bench.python, ...loop, 'swarm']);
    yield { feature: '`exec`', input, ...exec, rival };
    const run = await bench.murmur(['run', SCENARIO, '--peers=2'], scenarioVariables(bench, model, 2 * STEPS));
    yield { feature: '`run --peers 2`', input, ...run, rival };

    const variables = scenarioVariables(bench, model, STEPS);
    const plan = await bench.murmur(['plan', SCENARIO, '--out=manifest.json'], variables);
    yield { feature: '`plan`', input: MODELS[model], ...plan };
    const peer = await bench.murmur(['peer', '--run=manifest.json', '--listen=127.0.0.1:0', '--models=models']);
    const alone = await bench.rival('PyTorch', 'train', model, `${STEPS}`);
    yield { feature: '`peer`', input: `${MODELS[model]}, ${STEPS} steps`, ...peer, rival: alone };
  }
}
