import { Command } from 'commander';
import { execCopies } from '../runner/script/exec-copies.ts';
import { execProblem } from '../runner/script/exec-problem.ts';
import { ownLoopIn } from '../runner/logs/own-loop-logs.ts';
import { type LoggedTarget, requireLogged } from '../runner/summary/logged-target.ts';
import { exitStatus, printOwnLoopSummary } from './exit-status.ts';
import { parseBudget, parsePeers } from './flags.ts';
import { printNotice } from './output.ts';
import { targetOption } from './report.ts';
import { stopOnSignals } from './stop-on-signals.ts';

interface ExecFlags {
  peers: number;
  target?: LoggedTarget;
  budget?: number;
  out: string;
  json?: boolean;
}

export const execCommand = new Command('exec')
  .description('run copies of your own training script as a swarm on this machine, and report on them')
  .usage('--peers <n> [options] -- <command...>')
  .argument('<command...>', 'the program and its arguments, such as python train.py; no shell is used')
  .requiredOption('--peers <n>', 'number of copies', parsePeers)
  .addOption(targetOption())
  .option('--budget <bytes>', 'bytes per second that each peer may send', parseBudget)
  .option('--out <folder>', "parent folder for the run's results", 'runs')
  .option('--json', "print the summary as JSON, and the copies' output to standard error")
  .action(async (command: string[], flags: ExecFlags) => {
    const { signal, release } = stopOnSignals();
    try {
      process.exitCode = await exec(command, flags, signal);
    } finally {
      release();
    }
  });

async function exec(command: string[], flags: ExecFlags, signal: AbortSignal): Promise<number> {
  const { peers, target = null, budget = null, out, json = false } = flags;
  const output = { stdout: json ? process.stderr : process.stdout, stderr: process.stderr };
  const ran = await execCopies({ command, peers, budget, out, output, notify: printNotice, signal });
  // Imported lazily, because the charting library is slow to load.
  const { writeOwnLoopResults } = await import('../runner/report-own-loop.ts');
  const logged = ownLoopIn([ran.log]);
  const { summary, reportFile, remarks } = await writeOwnLoopResults(ran.folder, logged, target);
  for (const remark of remarks) printNotice(remark);
  const status = printOwnLoopSummary(summary, reportFile, json);
  const problem = signal.aborted ? 'the run was interrupted' : execProblem(ran.copies, summary);
  if (problem !== null) {
    printNotice(problem);
    return exitStatus.failed;
  }
  if (target !== null) requireLogged(target, logged.metrics);
  return status;
}
