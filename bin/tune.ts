import { join } from 'node:path';
import { Command } from 'commander';
import { ownPeerCommand } from '../runner/local/supervised-peer.ts';
import { formatBytes, formatScore, formatSeconds } from '../src/support/format.ts';
import { systemClock } from '../src/system/system-clock.ts';
import type { ComparedRun } from '../trainer/compare/compared-run.ts';
import type { ExchangeTrial } from '../trainer/compare/exchange-trials.ts';
import { scenarioOf } from '../trainer/run/scenario-of.ts';
import { exitStatus } from './exit-status.ts';
import { parseTrials } from './flags.ts';
import { needsLargeHeap, runInLargeHeap } from './large-heap.ts';
import { saveOutput } from './save-output.ts';
import { type ScenarioFlags, takesScenario } from './scenario-flags.ts';
import { stopOnSignalsOrParentExit } from './stop-on-signals.ts';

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
    process.exitCode = await tuneScenario(named, flags);
  });

async function tuneScenario(named: string, flags: TuneFlags): Promise<number> {
  const scenario = await scenarioOf(named, { ...flags, mode: 'simulated' });
  if (needsLargeHeap(scenario.peers)) return runInLargeHeap();
  using stop = stopOnSignalsOrParentExit();
  const { tuneExchange } = await import('../trainer/compare/tune-exchange.ts');
  const { isFaster } = await import('../trainer/compare/exchange-trials.ts');
  const output = flags.json ? process.stderr : process.stdout;
  const folder = join(flags.out, `tune-${scenario.name}`);
  const found = await tuneExchange(
    { clock: systemClock, peerCommand: ownPeerCommand(), progress: output, interrupt: stop.signal },
    { scenario, trials: flags.trials, folder, working: process.cwd() },
  );
  if (found === null) {
    process.stderr.write('murmur: interrupted; run the same command again to resume\n');
    return exitStatus.failed;
  }
  const { given, best, adaptive, target } = found;
  const result = {
    scenario: scenario.name,
    trials: flags.trials,
    given: trialJson(given),
    best: trialJson(best),
    ...(adaptive && { adaptive: runJson(adaptive) }),
  };
  await saveOutput([[join(folder, 'tune.json'), Buffer.from(`${JSON.stringify(result, null, 2)}\n`)]]);
  const goal = `${target.metric} ${formatScore(target.value, target.metric)}`;
  const times = (run: ComparedRun) => `${formatSeconds(run.seconds)} and ${formatBytes(run.bytes)}`;
  const settings = Object.entries(best.setting).map(([name, value]) => `--set exchange.${name}=${value}`);
  if (scenario.exchange.strategy !== 'partial') settings.unshift('--set exchange.strategy=partial');
  const own = adaptive ?? given.run;
  const keepsAdaptive = adaptive !== null && !isFaster(best.run, adaptive, target.metric);
  const advice = keepsAdaptive
    ? `${times(own)} with adaptive, ${times(best.run)} with the best fixed settings\nkeep the scenario as it is`
    : `${times(best.run)} with the settings below, ${times(own)} with the scenario's own\n${settings.join(' ')}`;
  output.write(`\n${goal}  ${advice}\n`);
  if (flags.json) process.stdout.write(`${JSON.stringify(result)}\n`);
  return (keepsAdaptive ? own : best.run).seconds === null ? exitStatus.notReached : exitStatus.reached;
}

function trialJson({ setting, run }: ExchangeTrial) {
  return { ...setting, ...runJson(run) };
}

function runJson(run: ComparedRun) {
  return { timeToTargetSeconds: run.seconds, bytesToTarget: run.bytes, finalScore: run.finalScore };
}
