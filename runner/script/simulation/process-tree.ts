import { readdirSync, readFileSync } from 'node:fs';

/** Kills a process. On Linux, that includes descendants outside its group, such as the workers of torchrun. */
export function killTree(pid: number): void {
  const children = childrenOf(pid);
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // It has exited.
  }
  for (const child of children) killTree(child);
}

function childrenOf(pid: number): number[] {
  try {
    const lists = readdirSync(`/proc/${pid}/task`).map((task) =>
      readFileSync(`/proc/${pid}/task/${task}/children`, 'utf8'),
    );
    return lists.flatMap((list) => list.match(/\d+/g) ?? []).map(Number);
  } catch {
    return [];
  }
}
