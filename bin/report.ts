import { Command, Option } from 'commander';
import { directionWarning, parseLoggedTarget } from '../loop/results/logged-target.ts';
import { scriptWorkload } from '../loop/results/script-workload.ts';
import { reportLogs } from '../runner/results/report-run.ts';
import type { Workload } from '../runner/results/workload.ts';
import type { LoggedTarget } from '../src/config/metrics.ts';
import { trainerWorkload } from '../trainer/results/trainer-workload.ts';
import { readManifest } from '../trainer/run/manifest-file.ts';
import { printReport } from './exit-status.ts';
import { printNotice } from './output.ts';

interface ReportFlags {
  run?: string;
  target?: LoggedTarget;
  out: string;
  json?: boolean;
}

/** The `--target` flag of the commands that report on a user's own training loop. */
export function targetOption(): Option {
  const help =
    'report the time until a value passed to swarm.log reaches this target on most peers that log it; ' +
    'lower is better for a loss, error or perplexity, and NAME<=VALUE or NAME>=VALUE sets the direction';
  return new Option('--target <name=value>', help).argParser((text) => {
    const warning = directionWarning(text);
    if (warning !== null) printNotice(`warning: ${warning}`);
    return parseLoggedTarget(text);
  });
}

export const reportCommand = new Command('report')
  .description("build a run's report from its peers' event logs")
  .argument('<events.jsonl...>', 'the output of murmur peer --json, or the event logs of your own training loop')
  .option('--run <manifest.json>', 'manifest of the run; omit it for your own training loop')
  .addOption(targetOption().conflicts('run'))
  .option('--out <folder>', "parent folder for the run's results", 'runs')
  .option('--json', 'print the summary as JSON')
  .action(async (files: string[], { run, target, out, json = false }: ReportFlags) => {
    const workload: Workload =
      run === undefined ? scriptWorkload(target ?? null) : trainerWorkload(await readManifest(run));
    process.exitCode = printReport(await reportLogs(workload, files, out), null, json);
  });
