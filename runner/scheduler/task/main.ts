/** What a scheduler runs in the folder of a launch. Its argument is one of `commands`. See ../README.md. */
import '../../../src/system/no-debugger.ts';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Entry, FILES, failureEntry } from '../../launch/host/protocol.ts';
import { prepareTask } from './prepare-task.ts';
import { Task } from './task.ts';
import { TaskBoard } from './task-board.ts';
import { TASK_EXIT, type TaskJob } from './task-job.ts';
import { TaskLog } from './task-log.ts';

const job: TaskJob = JSON.parse(readFileSync(FILES.job, 'utf8'));

/** Each returns the exit code. */
const commands: Readonly<Record<string, () => number | Promise<number>>> = {
  /** Unpacks and checks the inputs before the job is submitted, and prints what it finds as journal entries. It reads the variables of `--env` from standard input. */
  async check() {
    const print = (entry: Entry) => console.log(JSON.stringify(entry));
    Object.assign(process.env, JSON.parse(readFileSync(0, 'utf8')));
    try {
      const { warnings } = await prepareTask(job, new AbortController().signal);
      for (const warning of warnings) print({ type: 'notice', text: `warning: ${warning}` });
    } catch (error) {
      print(failureEntry(error as Error));
    }
    return 0;
  },

  async run() {
    const rank = Number(process.env[job.on === 'slurm' ? 'SLURM_PROCID' : 'JOB_COMPLETION_INDEX']);
    if (!(rank < job.invocations.length)) {
      console.log(`murmur: this is task ${rank}, but the run has ${job.invocations.length} peers`);
      return TASK_EXIT.aborted;
    }
    const log = new TaskLog(job, rank);
    const task = new Task(job, rank, new TaskBoard(job), log);
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGUSR1', 'SIGUSR2']) process.on(signal, () => task.interrupt());
    process.on('SIGURG', () => task.warnOfTimeLimit());
    return task.run().finally(() => log.close());
  },

  /** Decides whether Slurm is to requeue the job, once all its tasks have exited. */
  conclude() {
    const board = new TaskBoard(job);
    const obstacles = board.states.map((_, rank) => board.obstacleOf(rank));
    const isWanted = obstacles.includes(null) && !obstacles.includes('requeues');
    // The board does not count a start at which srun has failed, and the next one would probably fail too.
    const hasRun = board.states.every(({ starts }) => starts > 0);
    const mayRequeue = Number(process.env['SLURM_RESTART_COUNT'] ?? 0) < job.maxRequeues + job.maxRestarts;
    if (isWanted && hasRun && mayRequeue) return TASK_EXIT.interrupted;
    // Slurm itself may still requeue a job that is wanted.
    if (!isWanted) for (const name of [FILES.key, FILES.variables]) rmSync(join(job.secrets, name), { force: true });
    const isDone = board.marker === 'stop' || board.states.some(({ hasFinished }) => hasFinished);
    return isDone ? TASK_EXIT.done : TASK_EXIT.givenUp;
  },
};

// A full disk must not end a task through Slurm's output file.
process.stdout.on('error', () => {});
process.exit(await commands[process.argv[2]!]!());
