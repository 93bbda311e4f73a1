import type { SimulatedHub } from '../../protocols/transports/simulated/hub.ts';
import type { LinkSettings, Links } from '../../protocols/transports/simulated/link-settings.ts';
import type { Simulation } from '../../src/config/simulation.ts';
import { configError } from '../../src/support/errors.ts';
import { virtualLinks } from './virtual-links.ts';
import { peerName, type VirtualPeer } from './virtual-peer.ts';

/** A failure or recovery injected into a simulated swarm, `atMs` milliseconds after the start. */
export type Fault = { readonly atMs: number } & FaultKind;

/** A peer whose index exceeds the planned count reuses the shard of a planned peer. */
type FaultKind =
  /** The peer loses power. */
  | { readonly kind: 'crash'; readonly peer: number }
  /** The peer restarts from its latest checkpoint. An unplanned peer starts for the first time. */
  | { readonly kind: 'start'; readonly peer: number }
  /** A network partition between these peers and the rest, until the next `part` fault. An empty list heals it. */
  | { readonly kind: 'part'; readonly peers: readonly number[] }
  /** The peer's disk keeps its current checkpoint and ignores further writes. */
  | { readonly kind: 'freeze-disk'; readonly peer: number }
  /** Blocks traffic in one direction only, until the next `block` fault. See `SimulatedHub.block`. */
  | { readonly kind: 'block'; readonly from: readonly number[]; readonly to: readonly number[] }
  /** The connection between two peers is lost. */
  | { readonly kind: 'disconnect'; readonly peer: number; readonly other: number }
  /** The peer's steps and evaluations now take `slowness` times as long as normal. */
  | { readonly kind: 'slow'; readonly peer: number; readonly slowness: number }
  /** Replaces the settings of all links. */
  | { readonly kind: 'relink'; readonly link: LinkSettings | Links };

/** Converts a scenario's faults for the simulator. Throws CONFIG_INVALID if a fault is impossible. */
export function faultsOf(faults: Simulation['faults'], plannedPeers: number): Fault[] {
  assertPossible(faults, plannedPeers);
  return faults.map((each) => {
    if (each.kind !== 'relink') return each;
    return { kind: 'relink', atMs: each.atMs, link: virtualLinks(each.links) };
  });
}

/** A simulated machine, as faults see it. */
export type FaultTarget = Pick<VirtualPeer, 'crash' | 'start' | 'freezeDisk' | 'slow'>;

/** Applies a fault to the swarm. */
export function inject(fault: Fault, peers: readonly FaultTarget[], hub: SimulatedHub): void {
  switch (fault.kind) {
    case 'crash':
      peers[fault.peer]!.crash();
      break;
    case 'start':
      peers[fault.peer]!.start();
      break;
    case 'freeze-disk':
      peers[fault.peer]!.freezeDisk();
      break;
    case 'part':
      hub.partition(...fault.peers.map(peerName));
      break;
    case 'block':
      hub.block(fault.from.map(peerName), fault.to.map(peerName));
      break;
    case 'disconnect':
      hub.disconnect(peerName(fault.peer), peerName(fault.other));
      break;
    case 'slow':
      peers[fault.peer]!.slow(fault.slowness);
      break;
    case 'relink':
      hub.relink(fault.link);
  }
}

/** Checks that only running peers crash and only stopped peers start. */
function assertPossible(faults: Simulation['faults'], plannedPeers: number): void {
  const running = new Set(Array.from({ length: plannedPeers }, (_, index) => index));
  const inTime = [...faults.entries()].sort(([, a], [, b]) => a.atMs - b.atMs);
  for (const [index, each] of inTime) {
    if (each.kind !== 'crash' && each.kind !== 'start') continue;
    const runs = running.has(each.peer);
    if (runs === (each.kind === 'start')) {
      const state = runs ? 'already running' : 'not running';
      const problem = `peer ${each.peer} cannot ${each.kind} at ${each.atMs} ms because it is ${state}`;
      const field = `simulation.faults.${index}`;
      throw configError(field, problem, "check the fault's peer, kind and atMs");
    }
    if (runs) running.delete(each.peer);
    else running.add(each.peer);
  }
}
