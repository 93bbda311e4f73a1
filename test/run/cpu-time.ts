import { existsSync, readdirSync, readFileSync } from 'node:fs';

/** The unit of the times in /proc, on every architecture that Node supports. */
const TICKS_PER_SECOND = 100;

interface ProcessStat {
  readonly pid: number;
  readonly parent: number;
  /** The process's own CPU time, and that of the descendants that have exited. */
  readonly ticks: number;
}

/**
 * Returns the CPU seconds of this process and its descendants, whether they still run or have exited. A daemon that has
 * left the process tree is not counted. Without /proc, only this process is.
 */
export function cpuSecondsOfProcessTree(): number {
  if (!existsSync('/proc/self/stat')) {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1e6;
  }
  const all = readdirSync('/proc').flatMap((name) => (/^\d+$/.test(name) ? (statOf(Number(name)) ?? []) : []));
  const ticksOf = ({ pid, ticks }: ProcessStat): number =>
    all.filter(({ parent }) => parent === pid).reduce((sum, child) => sum + ticksOf(child), ticks);
  return ticksOf(all.find(({ pid }) => pid === process.pid)!) / TICKS_PER_SECOND;
}

/** Returns null if the process has just exited. See proc_pid_stat(5). */
function statOf(pid: number): ProcessStat | null {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    const fields = stat
      .slice(stat.lastIndexOf(')') + 2)
      .split(' ')
      .map(Number);
    return { pid, parent: fields[1]!, ticks: fields.slice(11, 15).reduce((sum, ticks) => sum + ticks) };
  } catch {
    return null;
  }
}
