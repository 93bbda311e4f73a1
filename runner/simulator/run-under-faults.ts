import type { PeerReport } from '../../peer/events/events.ts';
import type { SimulatedHub } from '../../protocols/transports/simulated/hub.ts';
import type { Trace } from '../../protocols/transports/simulated/trace.ts';
import type { Clock } from '../../src/support/clock.ts';
import { isFailure } from '../../src/support/errors.ts';
import { Notifier } from '../../src/support/notifier.ts';
import type { SwarmConfig } from '../../src/swarm-config.ts';
import { type Fault, inject } from './faults.ts';
import type { VirtualPeer } from './virtual-peer.ts';

export interface FaultPlan {
  readonly config: SwarmConfig;
  readonly faults?: readonly Fault[];
  /** Called with the index of each fault when it is injected. Faults after the end of the run are skipped. */
  readonly onFault?: (index: number) => void;
  /** Called if a peer that a fault has started finds no swarm. The others then go on. By default, the run fails. */
  readonly onJoinFailure?: (peer: number) => void;
  /** Called with a text description of every event, connection and message. */
  readonly trace?: Trace | undefined;
}

interface Finisher {
  readonly peer: VirtualPeer;
  readonly report: PeerReport;
}

/**
 * Starts the peers, injects the faults, and waits until no peer runs. A peer that diverges drops out, as in a real run.
 * The run fails only if no peer finishes.
 */
export async function runUnderFaults(
  peers: readonly VirtualPeer[],
  { clock, hub }: { readonly clock: Clock; readonly hub: SimulatedHub },
  { config, faults = [], onFault, onJoinFailure, trace }: FaultPlan,
): Promise<Finisher[]> {
  const running = new Set<VirtualPeer>();
  const reports = new Map<VirtualPeer, PeerReport>();
  const dropouts: unknown[] = [];
  const failures: unknown[] = [];
  const changes = new Notifier();
  const follow = async (peer: VirtualPeer, isLate: boolean) => {
    const { life } = peer;
    running.add(peer);
    const outcome = await life!.then(
      (report) => ({ report }),
      (error: unknown) => ({ error }),
    );
    // The outcome of a process that has crashed does not count.
    if (peer.life !== life) return;
    running.delete(peer);
    if ('report' in outcome) reports.set(peer, outcome.report);
    else if (isFailure(outcome.error, 'TRAINING_DIVERGED')) dropouts.push(outcome.error);
    else if (isLate && onJoinFailure && isFailure(outcome.error, 'JOIN_FAILED')) onJoinFailure(peer.index);
    else failures.push(outcome.error);
    changes.notify();
  };
  for (const peer of peers.slice(0, config.peers)) {
    peer.start();
    void follow(peer, false);
  }
  let pendingStarts = faults.filter(({ kind }) => kind === 'start').length;
  for (const [index, fault] of faults.entries()) {
    clock.after(fault.atMs, () => {
      if (fault.kind === 'start') pendingStarts--;
      // A peer that started now would find nobody, and one that crashed would only lose its report.
      if (reports.size > 0 && (fault.kind === 'start' || (fault.kind === 'crash' && reports.has(peers[fault.peer]!))))
        return;
      onFault?.(index);
      trace?.('fault', JSON.stringify(fault));
      inject(fault, peers, hub);
      if (fault.kind === 'start') void follow(peers[fault.peer]!, true);
      if (fault.kind === 'crash') running.delete(peers[fault.peer]!);
      changes.notify();
    });
  }
  const isOver = () => running.size === 0 && (reports.size > 0 || pendingStarts === 0);
  while (failures.length === 0 && !isOver()) await changes.wait();
  if (failures.length > 0) throw failures[0];
  if (reports.size === 0 && dropouts.length > 0) throw dropouts[0];
  return peers.flatMap((peer) => (reports.has(peer) ? [{ peer, report: reports.get(peer)! }] : []));
}
