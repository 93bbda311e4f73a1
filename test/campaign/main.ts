/**
 * The fault campaign: simulates random swarms under random faults and checks their invariants.
 *
 * Run it with `npm run simulate -- --seeds N [--first S] [--real | --own-loops | --exit-codes | --samples | --splits]`.
 * Trace one seed with `npm run simulate -- --first S --seeds 1 --trace`.
 */
import { fork } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import {
  type Failure,
  runCampaign,
  runExitCodeCampaign,
  runLoopCampaign,
  runSampleCampaign,
  runSplitCampaign,
  type Seeds,
} from './campaign.ts';
import { successRates, type Tally } from './exit-codes/success-rate.ts';
import { syntheticWorkload } from './synthetic-workload.ts';

/** The minimum number of seeds per process. */
const MIN_SEEDS = 20;

/**
 * V8 flags that save about an eighth of the time per seed. Almost all objects are short-lived, so a larger young
 * generation helps. Much code runs only a few times, so it is baseline-compiled up front. With one process per core,
 * parallel garbage collection only adds contention.
 */
const V8_FLAGS = ['--max-semi-space-size=64', '--single-threaded-gc', '--always-sparkplug'];

/** A message from a worker process. */
type WorkerMessage = { readonly failure: Failure } | { readonly passed: number; readonly tally?: Tally };

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '500' },
    first: { type: 'string', default: '1' },
    /** Use real gradients instead of synthetic ones. */
    real: { type: 'boolean', default: false },
    /** Simulate the peers of own loops instead of the built-in trainer. */
    'own-loops': { type: 'boolean', default: false },
    /** Check the models of whole jobs against their exit codes. */
    'exit-codes': { type: 'boolean', default: false },
    /** Check that whole jobs train on all of their shared data. */
    samples: { type: 'boolean', default: false },
    /** Check that random splits are told from split classes. */
    splits: { type: 'boolean', default: false },
    trace: { type: 'boolean', default: false },
    /** The distance between two seeds. */
    step: { type: 'string', default: '1' },
  },
});
const { real, trace, 'own-loops': ownLoops, 'exit-codes': exitCodes } = values;
const kindFlags = (['real', 'own-loops', 'exit-codes', 'samples', 'splits'] as const).flatMap((kind) =>
  values[kind] ? `--${kind}` : [],
);
const seeds: Seeds = { first: Number(values.first), count: Number(values.seeds), step: Number(values.step) };

async function runHere(send: (message: WorkerMessage) => void): Promise<void> {
  // Errors are routine here and their stacks are rarely read, so keep them cheap.
  if (!trace) Error.stackTraceLimit = 3;
  const onFailure = (failure: Failure) => send({ failure });
  const init = { seeds, onFailure, trace: trace ? console.log : null };
  if (exitCodes) return send(await runExitCodeCampaign(init));
  if (values.samples) return send(await runSampleCampaign(init));
  if (values.splits) return send({ passed: await runSplitCampaign(init) });
  if (ownLoops) return send({ passed: await runLoopCampaign(init) });
  const workload = real ? await (await import('./digits-workload.ts')).digitsWorkload() : syntheticWorkload;
  send({ passed: await runCampaign(workload, init) });
}

/** Splits the seeds among processes round-robin, to balance the load. */
async function runInProcesses(count: number, send: (message: WorkerMessage) => void): Promise<void> {
  const parts = Array.from({ length: count }, (_, index) => {
    const share = Math.ceil((seeds.count - index) / count);
    const part = [`--first=${seeds.first + index * seeds.step}`, `--seeds=${share}`, `--step=${count * seeds.step}`];
    const execArgv = [...process.execArgv, ...V8_FLAGS];
    const child = fork(fileURLToPath(import.meta.url), [...part, ...kindFlags], { execArgv });
    child.on('message', send);
    return new Promise<void>((resolve, reject) => {
      child.once('exit', (status) => (status === 0 ? resolve() : reject(new Error(`a worker exited with ${status}`))));
    });
  });
  await Promise.all(parts);
}

let passed = 0;
let failed = 0;
const tally: Tally = [];
function report(message: WorkerMessage): void {
  if ('passed' in message) {
    passed += message.passed;
    tally.push(...(message.tally ?? []));
  } else {
    failed++;
    const { seed, violations } = message.failure;
    for (const { checker, problem } of violations) console.log(`seed ${seed}: ${checker}: ${problem}`);
    console.log(`  replay it: npm run simulate -- --first ${seed} --seeds 1 ${[...kindFlags, '--trace'].join(' ')}`);
  }
}

if (process.send !== undefined) {
  await runHere((message) => process.send!(message));
  process.disconnect!();
} else {
  const processes = Math.min(availableParallelism(), Math.floor(seeds.count / MIN_SEEDS));
  const startMs = performance.now();
  if (processes > 1) await runInProcesses(processes, report);
  else await runHere(report);
  const elapsed = (performance.now() - startMs) / 1000;
  console.log(`${elapsed.toFixed(1)} s, ${(seeds.count / elapsed).toFixed(1)} seeds per second`);
  const rates = successRates(tally);
  for (const { text } of rates) console.log(text);
  console.log(`${passed} passed, ${failed} failed`);
  process.exitCode = failed === 0 && passed > 0 && rates.every(({ isEnough }) => isEnough) ? 0 : 1;
}
