import { formatCount } from '../../src/support/format.ts';
import type { Bench, Row } from './bench.ts';
import { GPTS, MLPS, MODELS, trainedModel } from './models.ts';

const SAMPLES = { 'small-mlp': 1_000, 'large-mlp': 20_000, cnn: 5_000 };
const TOKENS = 200;

/** Times the commands that take a model file. */
export async function* modelCommands(bench: Bench): AsyncGenerator<Row> {
  for (const model of [...MLPS, 'cnn'] as const) {
    const data = await bench.input(`digits-${SAMPLES[model]}.npz`);
    const onnx = await bench.input(`${model}.onnx`);
    const predicted = await bench.rival('ONNX Runtime', 'predict', onnx, data);
    const evaluated = await bench.rival('ONNX Runtime', 'evaluate', onnx, data);
    for (const kind of ['dense', 'pruned'] as const) {
      const file = await trainedModel(bench, model, kind);
      const input = `${kind} ${MODELS[model]}, ${formatCount(SAMPLES[model])} images`;
      const predict = await bench.murmur(['predict', file, data, '--csv']);
      yield { feature: '`predict`', input, ...predict, rival: predicted };
      const evaluate = await bench.murmur(['evaluate', file, '--data', data]);
      yield { feature: '`evaluate`', input, ...evaluate, rival: evaluated };
    }
  }
  for (const model of GPTS) {
    const ours = await bench.murmur(['sample', await trainedModel(bench, model), `--length=${TOKENS}`]);
    const rival = await bench.rival('PyTorch', 'sample', model, await bench.input(`${model}.safetensors`), `${TOKENS}`);
    yield { feature: '`sample`', input: `${MODELS[model]}, ${TOKENS} tokens`, ...ours, rival };
  }
  for (const model of ['small-mlp', 'large-gpt'] as const) {
    const [file, weights] = [await trainedModel(bench, model), await bench.input(`${model}.safetensors`)];
    const input = MODELS[model];
    const inspected = await bench.rival('safetensors', 'inspect', weights);
    yield { feature: '`inspect`', input, ...(await bench.murmur(['inspect', file])), rival: inspected };
    const rivals = {
      safetensors: await bench.rival('safetensors', 'convert', weights),
      onnx: await bench.rival('`torch.onnx`', 'export', model, weights),
    };
    for (const [format, rival] of Object.entries(rivals)) {
      const ours = await bench.murmur(['export', file, '--to', format, `--out=exported.${format}`]);
      yield { feature: `\`export --to ${format}\``, input, ...ours, rival };
    }
  }
  for (const model of MLPS) {
    const ours = await bench.murmur(['shrink', await trainedModel(bench, model), '--data=digits', '--out=shrunk.mur']);
    yield { feature: '`shrink`', input: MODELS[model], ...ours };
  }
}
