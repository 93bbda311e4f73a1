import type { Accumulator, AccumulatorInit } from '../../peer/accumulator/vectors/accumulator.ts';
import type { Network } from '../../protocols/network.ts';
import type { PeerWatch, VirtualPeer } from '../../runner/simulator/virtual-peer.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { AuditedAccumulator, type CheckpointNote } from './audited-accumulator.ts';
import type { PeerView } from './checker.ts';
import { watchFeeds } from './feed-watch.ts';

/** Installs audited accumulators and feed checks in the peers of a simulation. */
export class Instrumentation implements PeerWatch {
  /** The violations found during the run. */
  readonly findings: string[] = [];
  readonly #checkpoints = new Map<PeerName, CheckpointNote[]>();

  accumulator(peer: PeerName, start: Int32Array, init: AccumulatorInit): Accumulator {
    const checkpoints = this.#checkpoints.get(peer) ?? [];
    this.#checkpoints.set(peer, checkpoints);
    return new AuditedAccumulator(start, init, { checkpoints, found: (problem) => this.#found(`${peer}: ${problem}`) });
  }

  network(network: Network): void {
    watchFeeds(network, (problem) => this.#found(problem));
  }

  /** Returns an empty list if the peer is not running or has not loaded its accumulator yet. */
  sightOf({ name, accumulator }: VirtualPeer): readonly PeerView[] {
    return accumulator instanceof AuditedAccumulator ? [{ name, accumulator }] : [];
  }

  #found(problem: string): void {
    this.findings.push(problem);
  }
}
