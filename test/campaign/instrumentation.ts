import type { Replica, ReplicaInit } from '../../peer/replica/replica.ts';
import type { Network } from '../../protocols/network.ts';
import type { PeerWatch, VirtualPeer } from '../../runner/simulator/virtual-peer.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { AuditedReplica, type CheckpointNote } from './audited-replica.ts';
import type { PeerView } from './checker.ts';
import { watchFeeds } from './feed-watch.ts';

/** Installs audited replicas and feed checks in the peers of a simulation. */
export class Instrumentation implements PeerWatch {
  /** The violations found during the run. */
  readonly findings: string[] = [];
  readonly #checkpoints = new Map<PeerName, CheckpointNote[]>();

  replica(peer: PeerName, start: Int32Array, init: ReplicaInit): Replica {
    const checkpoints = this.#checkpoints.get(peer) ?? [];
    this.#checkpoints.set(peer, checkpoints);
    return new AuditedReplica(start, init, { checkpoints, found: (problem) => this.#found(`${peer}: ${problem}`) });
  }

  network(network: Network): void {
    watchFeeds(network, (problem) => this.#found(problem));
  }

  /** Returns an empty list if the peer is not running or has not loaded its replica yet. */
  sightOf({ name, replica }: VirtualPeer): readonly PeerView[] {
    return replica instanceof AuditedReplica ? [{ name, replica }] : [];
  }

  #found(problem: string): void {
    this.findings.push(problem);
  }
}
