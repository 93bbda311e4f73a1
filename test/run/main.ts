/** `npm test`: builds once, and then runs the linters and the tests side by side. CONTRIBUTING.md describes the suites. */
import { Argument, program } from 'commander';
import { type Command, runLanes } from './commands.ts';
import { installation, PYTHON, PYTHON_LINTERS, pytest } from './python.ts';
import { SUITES, tagsFilterOf } from './suites.ts';

const { skipPython, allowSkips, longShard } = program
  .name('npm test --')
  .addArgument(new Argument('[suites...]').choices(SUITES).default(['core']))
  .option('--skip-python', 'skip ruff, mypy and pytest, and their download', false)
  .option('--allow-skips', 'skip the tests that this machine cannot run, instead of failing', false)
  .option('--long-shard <index/count>', 'run only this part of the long suite', '1/1')
  .parse()
  .opts<{ skipPython: boolean; allowSkips: boolean; longShard: string }>();
const suites: string[] = program.processedArgs[0];

function script(name: string): Command {
  return { name, argv: [process.execPath, process.env['npm_execpath']!, 'run', '--silent', name] };
}

function vitest(selected: readonly string[], ...flags: readonly string[]): Command[] {
  if (selected.length === 0) return [];
  const options = [`--tagsFilter=${tagsFilterOf(selected)}`, '--passWithNoTests', ...flags];
  const argv = [process.execPath, 'node_modules/vitest/vitest.mjs', 'run', ...options];
  const env = { TEST_SUITES: selected.join(), TEST_ALLOW_SKIPS: String(allowSkips), MURMUR_PYTHON: PYTHON };
  return [{ name: `vitest ${flags.join(' ')}`, argv, env }];
}

function exitIfAny(failed: readonly string[]): void {
  if (failed.length === 0) return;
  for (const name of new Set(failed)) console.error(`FAILED ${name}`);
  process.exit(1);
}

// Without cached bytecode, every Python process would compile PyTorch again.
delete process.env['PYTHONDONTWRITEBYTECODE'];
const requirements = suites.includes('integration') ? 'integration' : 'core';
exitIfAny(await runLanes([script('build')], skipPython ? [] : installation(requirements)));

const whole = suites.filter((suite) => suite !== 'long');
const long = suites.filter((suite) => suite === 'long');
const linters = [script('lint'), script('typecheck'), ...(skipPython ? [] : PYTHON_LINTERS)];

async function runInForeground(): Promise<string[]> {
  const failed = await runLanes(
    skipPython ? [] : pytest(suites, allowSkips),
    vitest(whole, '--project=isolated', '--project=shared', '--project=real-time'),
  );
  // Peers that are starved of processor time would never fill the slow links of these tests.
  return [
    ...failed,
    ...(await runLanes([...vitest(whole, '--project=waiting'), ...vitest(long, `--shard=${longShard}`)])),
  ];
}

const background = [...(suites.includes('core') ? linters : []), ...vitest(whole, '--project=virtual-time')];
exitIfAny((await Promise.all([runInForeground(), runLanes(background)])).flat());
console.log(`Passed: ${suites.join(', ')}${skipPython ? ', without Python' : ''}.`);
