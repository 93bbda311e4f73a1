import { join, resolve } from 'node:path';
import { jsonLines } from '../commands.ts';
import { type Bench, MURMUR, type Row, SCRIPTS } from './bench.ts';
import { GPTS, MLPS, MODELS, trainedModel } from './models.ts';

/** A call's time, as the programs of this group print it. */
type Seconds = Readonly<Record<string, number>>;

const ONE_CORE = ['taskset', '--cpu-list', '0'];
const TIMED_CALLS = resolve('benchmarks/features/timed-calls.ts');
const BATCHES = [1, 256];
const STEPS = 100;
const SAVED_MILLIONS = [2, 100];
/** What a DDP script has in place of each call of the Python client. */
const DDP_CALLS = {
  join: '`init_process_group`, DDP',
  split: '`DistributedSampler`',
  step: 'a step of DDP',
  log: 'TensorBoard',
  evaluate: '`all_reduce`',
};

/** Times the calls of the Python and TypeScript clients, in programs that have already started. */
export async function* clientCalls(bench: Bench): AsyncGenerator<Row> {
  const secondsOf = async (...command: string[]) => jsonLines<Seconds>((await bench.run(command)).stdout)[0]!;
  const inNode = (...args: string[]) => secondsOf(...ONE_CORE, process.execPath, TIMED_CALLS, ...args);
  const inPython = (...args: string[]) => secondsOf(...ONE_CORE, bench.python, join(SCRIPTS, 'calls.py'), ...args);
  const rowOf = (feature: string, input: string, call: string, ours: Seconds, name: string, theirs: Seconds): Row => ({
    feature,
    input,
    seconds: ours[call]!,
    rival: { name, seconds: theirs[call]! },
  });

  for (const model of [...MLPS, 'cnn'] as const) {
    const theirs = await inPython('predict', await bench.input(`${model}.onnx`), ...BATCHES.map(String));
    for (const kind of ['dense', 'pruned'] as const) {
      const ours = await inNode('predict', await trainedModel(bench, model, kind), ...BATCHES.map(String));
      const input = `${kind} ${MODELS[model]}`;
      yield rowOf('`loadModel`, first prediction', input, 'load', ours, 'ONNX Runtime', theirs);
      for (const batch of BATCHES)
        yield rowOf('`model.predict`', `${input}, batch ${batch}`, `${batch}`, ours, 'ONNX Runtime', theirs);
    }
  }
  for (const model of GPTS) {
    const ours = await inNode('generate', await trainedModel(bench, model));
    const theirs = await inPython('generate', model);
    yield rowOf('`model.generate`', `${MODELS[model]}, per token`, 'token', ours, 'PyTorch', theirs);
  }
  for (const millions of SAVED_MILLIONS) {
    const input = `${millions} M parameters`;
    const clients = {
      Python: await inPython('files', `${millions}`),
      TypeScript: await inNode('files', `${millions}`),
    };
    const theirs = await inPython('safetensors_files', `${millions}`);
    for (const call of ['joinSwarm', 'step', 'finish'])
      yield { feature: `\`${call}\` in TypeScript`, input: `${input}, 1 peer`, seconds: clients.TypeScript[call]! };
    for (const [client, ours] of Object.entries(clients))
      for (const call of ['save', 'load'])
        yield rowOf(`\`${call}\` in ${client}`, input, call, ours, 'safetensors, CRC-32', theirs);
  }
  for (const model of MLPS) {
    const loop = [join(SCRIPTS, 'loop.py'), model, `${STEPS}`];
    const ours = await secondsOf(...MURMUR, 'exec', '--peers=2', '--', bench.python, ...loop, 'swarm');
    const torchrun = [bench.python, '-m', 'torch.distributed.run', '--standalone', '--nproc-per-node=2'];
    const theirs = await secondsOf(...torchrun, ...loop, 'ddp');
    const input = `${MODELS[model]}, 2 peers`;
    for (const [call, name] of Object.entries(DDP_CALLS))
      yield rowOf(`\`${call}\` in Python`, input, call, ours, name, theirs);
    yield { feature: '`finish` in Python', input, seconds: ours['finish']! };
  }
}
