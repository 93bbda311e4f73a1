import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { configError } from '../../src/support/errors.ts';
import { tryOrNull } from '../../src/support/try-or-null.ts';

/** The default port of a host's first peer. Its other peers use the following ports. */
export const FIRST_PORT = 4001;

/** A process's position among all processes that a launcher started. */
export interface LaunchedPlace {
  readonly rank: number;
  /** The world size, or null if the launcher does not report it. */
  readonly size: number | null;
  /** The rank among the processes on this host. */
  readonly localRank: number;
  /** The host of rank 0. */
  readonly firstHost: string;
}

export type Environment = Readonly<Record<string, string | undefined>>;

/** A process's position among the peers on its own host. */
export interface LocalPlace {
  readonly localRank: number;
  /** The number of peer processes on this host, or null if the launcher does not report it. */
  readonly localSize: number | null;
}

/** The environment variables that a launcher sets. */
interface Launcher {
  readonly rank: string;
  readonly size: string;
  readonly localRank: string;
  readonly localSize: string | null;
}

const SLURM: Launcher = { rank: 'SLURM_PROCID', size: 'SLURM_NTASKS', localRank: 'SLURM_LOCALID', localSize: null };
const OPEN_MPI: Launcher = {
  rank: 'OMPI_COMM_WORLD_RANK',
  size: 'OMPI_COMM_WORLD_SIZE',
  localRank: 'OMPI_COMM_WORLD_LOCAL_RANK',
  localSize: 'OMPI_COMM_WORLD_LOCAL_SIZE',
};
const MPICH: Launcher = {
  rank: 'PMI_RANK',
  size: 'PMI_SIZE',
  localRank: 'MPI_LOCALRANKID',
  localSize: 'MPI_LOCALNRANKS',
};
/** Set by torchrun, by `murmur launch`, and by hand. */
const TORCH: Launcher = { rank: 'RANK', size: 'WORLD_SIZE', localRank: 'LOCAL_RANK', localSize: 'LOCAL_WORLD_SIZE' };
const KUBERNETES: Launcher = { ...TORCH, rank: 'JOB_COMPLETION_INDEX' };

/** Open MPI 4 and 5, older Open MPI, and Intel MPI. */
const MPI_JOB_VARIABLES = ['PMIX_NAMESPACE', 'OMPI_MCA_ess_base_jobid', 'I_MPI_HYDRA_UUID'];
/** Slurm numbers the batch script and the shell of `salloc` from here on. */
const FIRST_SPECIAL_STEP = 0xff_ff_ff_f0;

function numberIn(env: Environment, name: string | null): number | null {
  const text = name === null ? '' : (env[name] ?? '');
  return /^\d{1,9}$/.test(text) ? Number(text) : null;
}

/**
 * Returns the launcher that started this process. If launchers are nested, the process inherits the variables of all of
 * them, so this picks the innermost.
 */
function innermostLauncher(env: Environment): Launcher | null {
  const isTorchrun = env['TORCHELASTIC_RUN_ID'] !== undefined;
  const usualOrder = isTorchrun ? [TORCH, OPEN_MPI, MPICH] : [OPEN_MPI, MPICH, KUBERNETES, TORCH];
  const present = usualOrder.filter(({ rank }) => numberIn(env, rank) !== null);
  if (numberIn(env, SLURM.rank) === null) return present[0] ?? null;
  return present.find((launcher) => runsInsideSlurm(launcher, env)) ?? SLURM;
}

/** Returns the ranks of this process, or null unless torchrun, Slurm, MPI or Kubernetes started it. */
export function launchedRanks(env: Environment): Omit<LaunchedPlace, 'firstHost'> | null {
  const launcher = innermostLauncher(env);
  if (launcher === null) return null;
  const { localRank } = localPlace(env);
  return { rank: numberIn(env, launcher.rank)!, size: numberIn(env, launcher.size), localRank };
}

/** Whether a Slurm task or batch script has started `launcher`, as opposed to `srun` passing its variables on. */
function runsInsideSlurm(launcher: Launcher, env: Environment): boolean {
  if (launcher === KUBERNETES) return false;
  const taskVariables = slurmTaskVariables(env);
  if (taskVariables?.includes(`${launcher.rank}=${env[launcher.rank]}`)) return false;
  // `srun --mpi=pmi2` and wrapper scripts copy Slurm's rank, but not its local rank.
  const isCopy = env[launcher.rank] === env[SLURM.rank] && env[launcher.size] === env[SLURM.size];
  if (isCopy && env[launcher.localRank] === undefined) return false;
  const isStep = isSlurmStep(env);
  // If Slurm runs several tasks and the inner launcher reports a world size of 1, only Slurm's rank identifies the
  // task.
  if (isStep && numberIn(env, launcher.size) === 1 && numberIn(env, SLURM.size) !== 1) return false;
  if (launcher !== TORCH || env['TORCHELASTIC_RUN_ID'] !== undefined) return true;
  // A plain RANK is often left over from a batch script, so it counts only if it is known to be newer than Slurm's.
  const isBatchScript = !isStep && env[SLURM.rank] === '0';
  return env[TORCH.localRank] !== undefined && (taskVariables !== null || isBatchScript);
}

function isSlurmStep(env: Environment): boolean {
  if (Number(env['SLURM_STEP_ID']) >= FIRST_SPECIAL_STEP) return false;
  return (env['SLURM_STEP_ID'] ?? env['SLURM_STEP_NODELIST']) !== undefined;
}

/** Throws CONFIG_INVALID if this is the only process of a Slurm allocation for several tasks. */
export function requireSrun(env: Environment): void {
  const tasks = numberIn(env, SLURM.size) ?? 1;
  const isBatchScript = innermostLauncher(env) === SLURM && env[SLURM.rank] === '0' && !isSlurmStep(env);
  if (!isBatchScript || tasks === 1 || env['SLURM_JOB_ID'] === undefined) return;
  const problem = `Slurm has allocated ${tasks} tasks, but only this process was started`;
  throw configError('srun', problem, 'put srun before the command, or request one task');
}

/** Returns what all processes of this job have in common, and no other job on their hosts has. Null if that is unknown. */
export function jobId(env: Environment): string | null {
  const launcher = innermostLauncher(env);
  const idOf = (...names: string[]) => (env[names[0]!] ? names.map((name) => env[name] ?? '').join('/') : null);
  if (launcher === null || launcher === KUBERNETES) return null;
  if (launcher === SLURM) return idOf('SLURM_JOB_ID', 'SLURM_STEP_ID');
  if (launcher === TORCH) return idOf('MASTER_PORT', 'TORCHELASTIC_RUN_ID');
  const own = MPI_JOB_VARIABLES.map((name) => env[name]).find(Boolean);
  return own ?? hydraControlPort() ?? idOf('SLURM_JOB_ID');
}

/** MPICH names its job in no variable. Each of its processes descends from a proxy that has the address of mpiexec. */
function hydraControlPort(): string | null {
  try {
    for (let pid = process.ppid; pid > 1;) {
      const words = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
      if (words[0]!.endsWith('hydra_pmi_proxy')) return words[words.indexOf('--control-port') + 1]!;
      pid = Number(/^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]);
    }
  } catch {
    // Only Linux has these files.
  }
  return null;
}

/** The `NAME=value` pairs that Slurm started this task with, or null if they cannot be read. */
function slurmTaskVariables(env: Environment): string[] | null {
  const pid = numberIn(env, 'SLURM_TASK_PID');
  if (pid === null) return null;
  const variables = tryOrNull(() => readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0'));
  // In a container, or on another node, this ID belongs to an unrelated process.
  return variables?.includes(`SLURM_TASK_PID=${pid}`) ? variables : null;
}

/**
 * Reads the rank from the variables of torchrun, Slurm, Open MPI, MPICH or Kubernetes. Throws CONFIG_INVALID if they
 * are missing or incomplete.
 */
export function launchedPlace(env: Environment): LaunchedPlace {
  const launcher = innermostLauncher(env);
  if (launcher === null) {
    const problem = 'no address was given and no launcher was detected';
    const hint = 'pass --listen 0.0.0.0:4001, or start the peers with srun, torchrun, mpirun or murmur launch';
    throw configError('--listen', problem, hint);
  }
  const firstHost = env['MASTER_ADDR'] || hostOfRankZero(launcher, env);
  if (!firstHost) {
    const problem = `the variable is not set, and ${launcher.rank} alone does not identify the first peer's host`;
    throw configError('MASTER_ADDR', problem, 'set it to the host of rank 0 for all peers');
  }
  return { ...launchedRanks(env)!, firstHost };
}

/** The local rank and local size according to the innermost launcher. Without a launcher, the local rank is 0. */
export function localPlace(env: Environment): LocalPlace {
  const launcher = innermostLauncher(env) ?? TORCH;
  return {
    localRank: numberIn(env, launcher.localRank) ?? 0,
    localSize: launcher === SLURM ? slurmLocalSize(env) : numberIn(env, launcher.localSize),
  };
}

/**
 * Reads this node's entry from a list such as `2(x3),1`, which means two tasks on each of three nodes and one on the
 * last.
 */
function slurmLocalSize(env: Environment): number | null {
  const list = env['SLURM_STEP_TASKS_PER_NODE'] ?? env['SLURM_TASKS_PER_NODE'] ?? '';
  let node = numberIn(env, 'SLURM_NODEID') ?? 0;
  for (const [, tasks, nodes = '1'] of list.matchAll(/(\d+)(?:\(x(\d+)\))?/g)) {
    node -= Number(nodes);
    if (node < 0) return Number(tasks);
  }
  return null;
}

/** Returns this process's share of the available CPU cores. Slurm already gives each task its own cores. */
export function threadsOfProcess(env: Environment): number {
  const launcher = innermostLauncher(env);
  const candidates = launcher === null ? [TORCH, OPEN_MPI, MPICH] : [launcher, TORCH];
  const processes = candidates.map(({ localSize }) => numberIn(env, localSize)).find(Boolean) ?? 1;
  return Math.max(1, Math.floor(availableParallelism() / processes));
}

function hostOfRankZero(launcher: Launcher, env: Environment): string | null {
  const isMpi = launcher === OPEN_MPI || launcher === MPICH;
  const size = numberIn(env, launcher.size);
  if (isMpi && size !== null && size === numberIn(env, launcher.localSize)) return '127.0.0.1';
  const step = env['SLURM_STEP_NODELIST'];
  const job = env['SLURM_JOB_NODELIST'];
  // mpirun starts its daemons in a step that may omit the node of rank 0.
  const nodes = isMpi ? (job ?? step) : (step ?? job);
  return nodes === undefined ? null : firstOf(nodes);
}

/** Returns the first host in a Slurm node list such as `gpu[01-04,7],login`. */
function firstOf(nodes: string): string {
  const [first] = nodes.split(/,(?![^[]*\])/);
  return first!.replaceAll(/\[(\d+)[^\]]*\]/g, '$1');
}
