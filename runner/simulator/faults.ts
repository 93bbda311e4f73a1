import type { SimulatedHub } from '../../protocols/transports/simulated/hub.ts';
import type { LinkSettings, Links } from '../../protocols/transports/simulated/link-settings.ts';
import type { Simulation } from '../../scenarios/simulation.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { virtualLinks } from './virtual-links.ts';
import { peerName, type VirtualPeer } from './virtual-peer.ts';

/** Something that goes wrong in a simulated swarm, or is put right again; `atMs` counts from the start. */
export type Fault = { readonly atMs: number } & FaultKind;

/** Peers beyond the planned ones share the shards of the first. */
type FaultKind =
  /** The peer loses power. */
  | { readonly kind: 'crash'; readonly peer: number }
  /** Starts again, from its latest checkpoint; or for the first time, where it is beyond the planned ones. */
  | { readonly kind: 'start'; readonly peer: number }
  /** Nothing passes between these and the others any more, until the next of its kind; with none, all are joined. */
  | { readonly kind: 'part'; readonly peers: readonly number[] }
  /** A peer's disk keeps the checkpoint that it has, whatever is written. */
  | { readonly kind: 'freeze-disk'; readonly peer: number }
  /** Nothing passes from the ones to the others, the way back is open, until the next of its kind; see `SimulatedHub.block`. */
  | { readonly kind: 'block'; readonly from: readonly number[]; readonly to: readonly number[] }
  /** The connection between two peers is lost. */
  | { readonly kind: 'disconnect'; readonly peer: number; readonly other: number }
  /** From then on its steps and evaluations take so many times the usual. */
  | { readonly kind: 'slow'; readonly peer: number; readonly slowness: number }
  /** Other links from then on. */
  | { readonly kind: 'relink'; readonly link: LinkSettings | Links };

/** A scenario's faults as the simulated swarm takes them. Throws CONFIG_INVALID for one that is impossible. */
export function faultsOf(told: Simulation['faults'], plannedPeers: number): Fault[] {
  assertPossible(told, plannedPeers);
  return told.map((each) => {
    if (each.kind !== 'relink') return each;
    return { kind: 'relink', atMs: each.atMs, link: virtualLinks(each.links) };
  });
}

/** Does to the swarm what the fault says. */
export function inject(fault: Fault, peers: readonly VirtualPeer[], hub: SimulatedHub): void {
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
      hub.part(...fault.peers.map(peerName));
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

/** Only who runs can crash, and only who does not can start. */
function assertPossible(told: Simulation['faults'], plannedPeers: number): void {
  const running = new Set(Array.from({ length: plannedPeers }, (_, index) => index));
  const inTime = [...told.entries()].sort(([, a], [, b]) => a.atMs - b.atMs);
  for (const [index, each] of inTime) {
    if (each.kind !== 'crash' && each.kind !== 'start') continue;
    const runs = running.has(each.peer);
    if (runs === (each.kind === 'start')) {
      const problem = `peer ${each.peer} cannot ${each.kind} at ${each.atMs} ms: it ${runs ? 'runs' : 'does not run'}`;
      const field = `simulation.faults.${index}`;
      throw new MurmurError({ code: 'CONFIG_INVALID', field, problem, hint: 'correct its peer, its kind or its time' });
    }
    if (runs) running.delete(each.peer);
    else running.add(each.peer);
  }
}
