import { Command, Option } from 'commander';
import { directionWarning, parseLoggedTarget } from '../runner/script/results/logged-target.ts';
import { readManifest } from '../runner/trainer/manifest-file.ts';
import type { LoggedTarget } from '../scenarios/script-scenario.ts';
import { printOwnLoopSummary, printSummary } from './exit-status.ts';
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
    // The reports are imported lazily, because the charting library is slow to load.
    if (run === undefined) {
      const { reportOwnLoop } = await import('../runner/results/report-own-loop.ts');
      const { remarks, summary, reportFile } = await reportOwnLoop(files, out, target ?? null);
      for (const remark of remarks) printNotice(remark);
      process.exitCode = printOwnLoopSummary(summary, reportFile, json);
      return;
    }
    const manifest = await readManifest(run);
    const { reportRun } = await import('../runner/results/report-run.ts');
    const { remarks, ...measured } = await reportRun(manifest, files, out);
    for (const remark of remarks) printNotice(remark);
    process.exitCode = printSummary({ ...measured, control: null }, json);
  });
