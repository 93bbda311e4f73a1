/** `npm test`: builds once, and then runs the linters and the tests side by side. CONTRIBUTING.md describes the suites. */
import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { Argument, program } from 'commander';
import { backendInstallation, NO_BACKEND_ENV, TENSORFLOW_ENV, WEBGPU_ENV } from './backends.ts';
import { buildIfNeeded } from './build.ts';
import { type Command, type Lane, npmScript, succeeds } from './commands.ts';
import { Journal } from './journal.ts';
import { GPU_SUITE, needsPython, PYTHON, PYTHON_LINTERS, pytest, pythonInstallation, RELEASE } from './python.ts';
import { filterOf, SUITES, type Suite } from './suites.ts';
import { cpuTimesOf, summaryOf } from './summary.ts';

interface Flags {
  readonly resume: boolean;
  readonly allowSkips: boolean;
  readonly skipPython: boolean;
  readonly shard?: string;
}

const PRINTED_CPU_TIMES = 20;

const flags = program
  .name('npm test --')
  .addArgument(new Argument('[suites...]').choices([...SUITES, 'all']).default(['node']))
  .option('--resume', 'skip what has passed in an interrupted or failed run of the same suites', false)
  .option('--allow-skips', 'skip the tests that this machine cannot run, instead of failing', false)
  .option('--skip-python', 'leave out the suites that need Python', false)
  .option('--shard <index/count>', 'run only this part of the slow suite')
  .parse()
  .opts<Flags>();
const names: string[] = program.processedArgs[0];
const named = SUITES.filter((suite) => names.includes(suite) || names.includes('all'));
const suites = named.filter((suite) => !(flags.skipPython && needsPython(suite)));
if (suites.length === 0) program.error('--skip-python leaves none of these suites to run');
const { shard } = flags;

const journal = new Journal(resolve('.cache/test-runs', `${suites.join('-')}.jsonl`));
if (flags.resume) journal.keepPassed();
else journal.clear();

Object.assign(process.env, NO_BACKEND_ENV, {
  MURMUR_PYTHON: PYTHON,
  TEST_JOURNAL: journal.path,
  TEST_ALLOW_SKIPS: String(flags.allowSkips),
});
// Without cached bytecode, every Python process would compile PyTorch again.
delete process.env['PYTHONDONTWRITEBYTECODE'];

function vitest(selected: readonly Suite[], options: readonly string[], env = {}): Lane {
  if (selected.length === 0) return [];
  const filter = `--tagsFilter=${filterOf(selected, 'node')}`;
  const argv = [process.execPath, 'node_modules/vitest/vitest.mjs', 'run', filter, '--passWithNoTests', ...options];
  return [
    { name: ['vitest', selected.join(), ...options].join(' '), argv, env: { ...env, TEST_SUITES: selected.join() } },
  ];
}

/** Runs projects of vitest.config.ts, for the suites that need no process of their own. */
function projects(...names: readonly string[]): Lane {
  const selected = suites.filter((suite) => suite !== 'native' && suite !== 'webgpu' && !(suite === 'slow' && shard));
  return vitest(
    selected,
    names.map((name) => `--project=${name}`),
  );
}

const onlyIn = (suite: Suite, lane: Lane): Lane => (suites.includes(suite) ? lane : []);

/** Runs lanes side by side, and returns whether all their commands have succeeded. */
async function run(...lanes: readonly Iterable<Command>[]): Promise<boolean> {
  let hasFailed = false;
  const runLane = async (lane: Iterable<Command>) => {
    for (const command of lane) {
      const failures = (await succeeds(command)) ? [] : ['see its output above'];
      journal.add({ name: command.name, passed: 0, skipped: 0, failures });
      hasFailed ||= failures.length > 0;
    }
  };
  await Promise.all(lanes.map(runLane));
  return !hasFailed;
}

if (await run(buildIfNeeded(), pythonInstallation(suites))) {
  // The release rewrites the bundles of the Python package, so no test can run beside it.
  await run(journal.names().has(RELEASE.name) ? [] : onlyIn('registries', [RELEASE]), backendInstallation(suites));
  // The tests that only compute fill the gaps of those that wait. They have a low priority, because peers that are starved
  // of processor time would never fill their slow links.
  const computing = [...projects('shared', 'isolated'), ...onlyIn('webgpu', vitest(['webgpu'], [], WEBGPU_ENV))];
  await run(
    suites.includes('slow') || suites.includes('root') ? projects('waiting') : [],
    onlyIn('root', projects('clusters')),
    computing.map((command) => ({ ...command, isBackground: true })),
  );
  // Two lanes share this queue, so that neither ends long before the other. The longest commands are first.
  const queue = [
    ...projects('real-time'),
    ...pytest(suites, flags.allowSkips),
    ...(journal.names().has(GPU_SUITE.name) ? [] : onlyIn('gpu', [GPU_SUITE])),
    ...(shard ? onlyIn('slow', vitest(['slow'], [`--shard=${shard}`])) : []),
    ...onlyIn('native', vitest(['native'], [], TENSORFLOW_ENV)),
    ...onlyIn('python', PYTHON_LINTERS),
    ...onlyIn('node', [npmScript('lint'), npmScript('typecheck')]),
  ].values();
  await run(queue, queue);
}

const outcomes = journal.outcomes();
const cpuTimes = cpuTimesOf(outcomes);
const cpuTimesFile = journal.path.replace(/\.jsonl$/, '-cpu.txt');
writeFileSync(cpuTimesFile, `${cpuTimes.join('\n')}\n`);
console.log(`\nCPU time per test file, with its child processes. The whole list is in ${cpuTimesFile}.`);
console.log(cpuTimes.slice(0, PRINTED_CPU_TIMES).join('\n'));
console.log(`\n${summaryOf(outcomes, suites)}`);
if (outcomes.some(({ failures }) => failures.length > 0)) process.exitCode = 1;
else journal.clear();
