import type { SimulatedHub } from '../../protocols/transports/simulated/hub.ts';
import type { Trace } from '../../protocols/transports/simulated/trace.ts';
import { Notifier } from '../../src/support/notifier.ts';
import type { Clock } from '../../src/system/clock.ts';
import { type Fault, type FaultTarget, inject } from './faults.ts';

export interface FaultPlan {
  readonly faults?: readonly Fault[];
  /** Called with the index of each fault when it is injected. Faults after the end of the run are skipped. */
  readonly onFault?: (index: number) => void;
  /** Called with a text description of every event, connection and message. */
  readonly trace?: Trace | undefined;
}

/** A simulated machine, which runs one process at a time. */
export interface Machine<T> extends FaultTarget {
  /** The result of the running process, or null after a crash. */
  readonly life: Promise<T> | null;
  /** Whether the process has finished training, even if it is still running. */
  readonly hasFinished?: boolean;
}

export interface SimulatedCluster<T> {
  readonly clock: Clock;
  readonly hub: SimulatedHub;
  readonly machines: readonly Machine<T>[];
  /** The number of machines that start at once. Faults start the others. */
  readonly planned: number;
  /** Returns whether the others go on after a machine's process has failed. By default, the run fails. */
  readonly tolerates?: (error: unknown, index: number, isLate: boolean) => boolean;
}

/** Returns the number of machines that a run needs, including those that only a fault starts. */
export function machineCount(planned: number, faults: readonly Fault[]): number {
  return Math.max(planned, ...faults.map((fault) => ('peer' in fault ? fault.peer + 1 : 0)));
}

/** Starts the machines, injects the faults, and waits until no process runs. Returns the results by machine, in order. */
export async function runUnderFaults<T>(
  { clock, hub, machines, planned, tolerates }: SimulatedCluster<T>,
  { faults = [], onFault, trace }: FaultPlan,
): Promise<[index: number, result: T][]> {
  const running = new Set<number>();
  const results = new Map<number, T>();
  const failures: unknown[] = [];
  const changes = new Notifier();
  const follow = async (index: number, isLate: boolean) => {
    const { life } = machines[index]!;
    running.add(index);
    const [outcome] = await Promise.allSettled([life!]);
    // The outcome of a process that has crashed does not count.
    if (machines[index]!.life !== life) return;
    running.delete(index);
    if (outcome.status === 'fulfilled') results.set(index, outcome.value);
    else if (!tolerates?.(outcome.reason, index, isLate)) failures.push(outcome.reason);
    changes.notify();
  };
  const hasFinished = (index: number) => results.has(index) || machines[index]!.hasFinished === true;
  // A peer that starts after the end would find nobody, and one that crashes after its end would only lose its result.
  const isTooLate = (fault: Fault) =>
    fault.kind === 'start'
      ? running.has(fault.peer) || machines.some((_, index) => hasFinished(index))
      : fault.kind === 'crash' && hasFinished(fault.peer);
  for (let index = 0; index < planned; index++) {
    machines[index]!.start();
    void follow(index, false);
  }
  let pendingStarts = faults.filter(({ kind }) => kind === 'start').length;
  for (const [index, fault] of faults.entries()) {
    clock.after(fault.atMs, () => {
      if (fault.kind === 'start') pendingStarts--;
      if (isTooLate(fault)) return;
      onFault?.(index);
      trace?.('fault', JSON.stringify(fault));
      inject(fault, machines, hub);
      if (fault.kind === 'start') void follow(fault.peer, true);
      if (fault.kind === 'crash') running.delete(fault.peer);
      changes.notify();
    });
  }
  const isOver = () => running.size === 0 && (results.size > 0 || pendingStarts === 0);
  while (failures.length === 0 && !isOver()) await changes.wait();
  if (failures.length > 0) throw failures[0];
  return [...results].sort(([a], [b]) => a - b);
}
