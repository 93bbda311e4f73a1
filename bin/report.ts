import { Command } from 'commander';
import { readManifest } from '../runner/manifest-file.ts';
import { printable } from '../src/support/printable.ts';
import { printSummary } from './exit-status.ts';

interface ReportFlags {
  run: string;
  out: string;
  json?: boolean;
}

export const reportCommand = new Command('report')
  .description("build a run's report from its peers' event logs")
  .argument('<events.jsonl...>', 'one or more files with the output of murmur peer --json')
  .requiredOption('--run <manifest.json>', 'manifest of the run')
  .option('--out <folder>', "parent folder for the run's results", 'runs')
  .option('--json', 'print the summary as JSON')
  .action(async (files: string[], { run, out, json }: ReportFlags) => {
    const manifest = await readManifest(run);
    // Imported lazily, because the charting library is slow to load.
    const { reportRun } = await import('../runner/report-run.ts');
    const { remarks, ...measured } = await reportRun(manifest, files, out);
    for (const remark of remarks) process.stderr.write(`murmur: ${printable(remark)}\n`);
    process.exitCode = printSummary({ ...measured, control: null }, json === true);
  });
