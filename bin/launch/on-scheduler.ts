import { quote } from 'shlex';
import { JobLaunch } from '../../runner/scheduler/job-launch.ts';
import { planKubernetes } from '../../runner/scheduler/kubernetes/plan-kubernetes.ts';
import type { JobRequest, Submission } from '../../runner/scheduler/scheduler.ts';
import { planSlurm } from '../../runner/scheduler/slurm/plan-slurm.ts';
import { submitJob } from '../../runner/scheduler/submit-job.ts';
import { exitStatus } from '../exit-status.ts';
import { printNotice } from '../output.ts';
import { stopOnSignals } from '../stop-on-signals.ts';
import { concludeLaunch, printDetached } from './conclude.ts';
import type { LaunchFlags } from './flags.ts';
import { type LaunchRequest, resumedAs } from './request.ts';
import { DEFAULT_IMAGE } from './scheduler-flags.ts';
import { showing, stopOnAbort } from './showing.ts';

/** Returns the exit status. */
export async function launchOnScheduler(request: LaunchRequest, flags: LaunchFlags): Promise<number> {
  const { cpus, memory, gpus, maxRequeues, json = false } = flags;
  using stop = stopOnSignals({ outlivesTerminal: true });
  const init = {
    ...request,
    resumed: resumedAs(JobLaunch, request.resumed),
    resources: { cpus, memoryMiB: memory, gpus },
    scratch: flags.scratch ?? null,
    maxRequeues,
    isDryRun: flags.dryRun ?? false,
    plan: (job: JobRequest) => plan(job, flags),
  };
  const { run: submitted, name, dryRun } = await submitJob(init, printNotice, stop.signal);
  await using run = submitted;
  const folder = quote(run.folder);
  if (dryRun !== null) {
    process.stdout.write(dryRun.text);
    printNotice(`prepared ${folder}, and submitted nothing; to start the run and follow it, use:`);
    for (const step of [...dryRun.steps, `murmur attach ${folder}`]) process.stderr.write(`  ${step}\n`);
    return exitStatus.reached;
  }
  if (name !== null) {
    if (flags.detach && !stop.signal.aborted) return printDetached(run, `submitted ${name}`, json);
    printNotice(`submitted ${name} for ${folder}; it outlives this terminal, and Ctrl-C stops it`);
    await showing(run, json, async () => {
      using _ = stopOnAbort(run, stop.signal);
      await run.follow(new AbortController().signal);
    });
  }
  return (await concludeLaunch(run, json)).status;
}

function plan(job: JobRequest, flags: LaunchFlags): Promise<Submission> {
  const { on, login, ssh, out, sbatch = [], context = null, namespace = null, image = DEFAULT_IMAGE } = flags;
  if (on === 'slurm')
    return planSlurm({ login: login === undefined ? null : { host: login, ssh }, options: sbatch, out }, job);
  return planKubernetes({ context, namespace, image, volumes: flags.volume ?? [], patches: flags.patch ?? [] }, job);
}
