import { join } from 'node:path';
import { Command } from 'commander';
import { formatBytes, formatScore, formatSeconds } from '../src/support/format.ts';
import type { ExchangeTrial } from '../trainer/compare/tune-exchange.ts';
import type { Scenario } from '../trainer/resolver/define-scenario.ts';
import type { ScenarioComponents } from '../trainer/run/run-scenario.ts';
import { scenarioOf } from '../trainer/run/scenario-of.ts';
import { exitStatus } from './exit-status.ts';
import { parseTrials } from './flags.ts';
import { needsLargeHeap, runInLargeHeap } from './large-heap.ts';
import { saveOutput } from './save-output.ts';
import { type ScenarioFlags, takesScenario } from './scenario-flags.ts';
import { runStudy } from './study.ts';

interface TuneFlags extends ScenarioFlags {
  trials: number;
  out: string;
  json?: boolean;
}

export const tuneCommand = takesScenario(
  new Command('tune').description('search for the exchange settings that reach the target fastest'),
)
  .option('--trials <n>', "number of settings to try in addition to the scenario's own", parseTrials, 24)
  .option('--out <folder>', 'parent folder for the results; an unfinished search there is resumed', 'runs')
  .option('--json', 'print the result as JSON on standard output, and progress on standard error')
  .action(async (named: string, flags: TuneFlags) => {
    const scenario = await scenarioOf(named, { ...flags, mode: 'simulated' });
    process.exitCode = needsLargeHeap(scenario.peers)
      ? await runInLargeHeap()
      : await runStudy(flags.json, (components) => tuneScenario(components, scenario, flags));
  });

async function tuneScenario(components: ScenarioComponents, scenario: Scenario, flags: TuneFlags): Promise<number> {
  const { tuneExchange } = await import('../trainer/compare/tune-exchange.ts');
  const { trials } = flags;
  const folder = join(flags.out, `tune-${scenario.name}`);
  const { given, best, adaptive, keepsAdaptive, target } = await tuneExchange(components, { scenario, trials, folder });
  const result = {
    scenario: scenario.name,
    trials,
    given: trialJson(given),
    best: trialJson(best),
    ...(adaptive && { adaptive: trialJson(adaptive) }),
  };
  await saveOutput([[join(folder, 'tune.json'), Buffer.from(`${JSON.stringify(result, null, 2)}\n`)]]);
  const goal = `${target.metric} ${formatScore(target.value, target.metric)}`;
  const times = ({ seconds, bytes }: ExchangeTrial) => `${formatSeconds(seconds)} and ${formatBytes(bytes)}`;
  const settings = Object.entries(best.setting).map(([name, value]) => `--set exchange.${name}=${value}`);
  if (scenario.exchange.strategy !== 'partial') settings.unshift('--set exchange.strategy=partial');
  const own = adaptive ?? given;
  const isReached = own.seconds !== null || best.seconds !== null;
  const comparison = keepsAdaptive
    ? `${times(own)} with adaptive, ${times(best)} with the best fixed settings\nkeep the scenario as it is`
    : `${times(best)} with the settings below, ${times(own)} with the scenario's own\n${settings.join(' ')}`;
  const advice = isReached ? comparison : 'was not reached with any setting; raise limits.samples, or lower the target';
  components.progress.write(`\n${goal}  ${advice}\n`);
  if (flags.json) process.stdout.write(`${JSON.stringify(result)}\n`);
  return isReached ? exitStatus.reached : exitStatus.notReached;
}

function trialJson({ setting, seconds, bytes, finalScore }: ExchangeTrial) {
  return { ...setting, timeToTargetSeconds: seconds, bytesToTarget: bytes, finalScore };
}
