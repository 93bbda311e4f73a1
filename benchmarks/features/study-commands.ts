import { type Bench, MURMUR, type Row } from './bench.ts';
import { SCENARIO, scenarioVariables } from './models.ts';

const STEPS = 100;

/** Times the commands that make many runs. They reuse earlier ones, so each is timed once, in a new folder. */
export async function* studyCommands(bench: Bench): AsyncGenerator<Row> {
  const small = [SCENARIO, '--peers=2', '--set=target.value=0.5', '--set=evaluation.everySamples=480'];
  const digits = ['--set=data.kind=digits', '--set=limits.samples=20000'];
  const commands = [
    ['compare', '2 strategies, 1 seed', ...small, '--strategies=adaptive,all-reduce', '--seeds=1', '--steps=50ms'],
    ['tune', '3 trials', ...small, '--trials=3'],
    ['compare-compression', 'LeNet-300-100, 1 method', 'lenet-300-100', '--quick', '--methods=even', ...digits],
  ];
  for (const [command, input, ...args] of commands) {
    const out = `--out=${command}-${Date.now()}`;
    const variables = scenarioVariables(bench, 'small-mlp', STEPS);
    const timing = await bench.run([...MURMUR, command!, ...args, out], variables);
    yield { feature: `\`${command}\``, input: input!, ...bench.withoutNodeStart(timing) };
  }
}
