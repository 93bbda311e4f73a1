import { Command } from 'commander';
import { printable } from '../src/support/printable.ts';
import { printSummary } from './exit-status.ts';
import { readManifest } from './manifest-file.ts';

interface ReportFlags {
  run: string;
  out: string;
  json?: boolean;
}

export const reportCommand = new Command('report')
  .description('make the report of a run from what its peers printed')
  .argument('<events.jsonl...>', 'what the peers printed with --json, in one file or several')
  .requiredOption('--run <manifest.json>', 'the manifest of that run')
  .option('--out <folder>', 'where the run gets a folder for its results', 'runs')
  .option('--json', 'print the summary as JSON')
  .action(async (files: string[], { run, out, json }: ReportFlags) => {
    const manifest = await readManifest(run);
    // The charts take a while to load, and other commands need none.
    const { reportRun } = await import('../runner/report-run.ts');
    const { remarks, ...measured } = await reportRun(manifest, files, out);
    for (const remark of remarks) process.stderr.write(`murmur: ${printable(remark)}\n`);
    process.exitCode = printSummary({ ...measured, control: null }, json === true);
  });
