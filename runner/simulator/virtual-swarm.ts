import type { PeerEvent, PeerReport } from '../../peer/events/events.ts';
import { decodeStatus, type Status } from '../../protocols/status/messages.ts';
import { SimulatedHub } from '../../protocols/transports/simulated/hub.ts';
import type { LinkSettings, Links } from '../../protocols/transports/simulated/link-settings.ts';
import { sharedReader } from '../../protocols/updates/shared-reader.ts';
import { START_MS } from '../../src/config/simulation.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { isFailure } from '../../src/support/errors.ts';
import { rejectOnAbort } from '../../src/support/linked-abort.ts';
import { seededRandom } from '../../src/support/random.ts';
import type { Clock } from '../../src/system/clock.ts';
import { VirtualClock } from '../../src/system/virtual-clock.ts';
import { StallWatch } from '../events/stall-watch.ts';
import { longestBusyMs } from './busy-time.ts';
import { type FaultPlan, machineCount, runUnderFaults } from './run-under-faults.ts';
import { type ComputeModel, VirtualMachine } from './virtual-machine.ts';
import { type PeerSetup, VirtualPeer } from './virtual-peer.ts';
import type { VirtualTrainers } from './virtual-trainers.ts';

export interface VirtualSwarmInit extends FaultPlan, PeerSetup {
  /** Called if a peer that a fault has started finds no swarm. The others then go on. By default, the run fails. */
  readonly onJoinFailure?: (peer: number) => void;
  readonly link: LinkSettings | Links;
  readonly model: ComputeModel;
  /** Called with every event. */
  readonly onEvent?: (event: PeerEvent) => void;
  /** Whether the result includes all events, whose number is quadratic in the number of peers. Defaults to true. */
  readonly keepsEvents?: boolean;
  /** Defaults to a new clock that starts at `START_MS`. */
  readonly clock?: VirtualClock;
  /** The virtual time after which the simulation throws TIMED_OUT. A run without a time limit throws it once it is stuck. */
  readonly limitMs?: number | undefined;
  /** Aborts the simulation, which then throws the signal's reason. */
  readonly signal?: AbortSignal;

  /** For tests and studies. Called before the peers start, for example to schedule checks or to add a peer to the network. */
  readonly accompany?: (peers: readonly VirtualPeer[], clock: Clock, hub: SimulatedHub) => void;
}

export interface VirtualSwarmResult {
  /** All peers' events in the order in which they happened. */
  readonly events: readonly PeerEvent[];
  /** The final reports of the peers that finished, in peer order. */
  readonly reports: readonly PeerReport[];
  /** The names of those peers. */
  readonly survivors: readonly PeerName[];
  /** The final shared sums of those peers. */
  readonly replicas: readonly Int32Array[];
}

/** Runs a whole swarm in one process, with the real peer and protocol code, on virtual time and a simulated network. */
export async function runVirtualPeers(trainers: VirtualTrainers, init: VirtualSwarmInit): Promise<VirtualSwarmResult> {
  const { config, link, faults = [], clock = new VirtualClock(START_MS) } = init;
  const random = seededRandom(config.seed).fork('simulation');
  const hub = new SimulatedHub({ clock, random: random.fork('links'), trace: init.trace }, link);
  const reader = sharedReader(config);
  const readStatus = sharedStatuses();
  const incarnations = random.fork('incarnations');
  const events: PeerEvent[] = [];
  const stalled = Promise.withResolvers<never>();
  const busyMs = longestBusyMs(init);
  using stall = config.limits.seconds === null ? new StallWatch(clock, () => busyMs, stalled.reject) : null;
  const emit = (event: PeerEvent) => {
    stall?.record(event);
    if (init.keepsEvents !== false) events.push(event);
    init.onEvent?.(event);
    init.trace?.(event.peer, textOf(event));
  };
  const keepsCheckpoints = faults.length > 0;
  const peers = Array.from({ length: machineCount(config.peers, faults) }, (_, index) => {
    const machine = new VirtualMachine(init.model, index, random.fork(`machine ${index}`));
    const drawIncarnation = () => incarnations.bits64();
    const parts = { trainers, clock, hub, machine, reader, readStatus };
    return new VirtualPeer(parts, { ...init, index, keepsCheckpoints, drawIncarnation, emit });
  });
  init.accompany?.(peers, clock, hub);
  // A peer that diverges drops out, as in a real run. The run fails only if no peer finishes.
  const divergences: unknown[] = [];
  const tolerates = (error: unknown, index: number, isLate: boolean) => {
    if (isFailure(error, 'TRAINING_DIVERGED')) divergences.push(error);
    else if (isLate && init.onJoinFailure && isFailure(error, 'JOIN_FAILED')) init.onJoinFailure(index);
    else return false;
    return true;
  };
  const running = runUnderFaults({ clock, hub, machines: peers, planned: config.peers, tolerates }, init);
  const finishers = await clock.run(Promise.race([running, stalled.promise, rejectOnAbort(init.signal)]), init.limitMs);
  if (finishers.length === 0 && divergences.length > 0) throw divergences[0];
  return {
    events,
    reports: finishers.map(([, report]) => report),
    survivors: finishers.map(([index]) => peers[index]!.name),
    replicas: finishers.map(([index]) => peers[index]!.values()),
  };
}

/** Formats an event for the trace, omitting the long payloads of progress and final reports. */
function textOf({ atMs: _, peer: __, type, ...rest }: PeerEvent): string {
  return type === 'progress' || type === 'finished' ? type : `${type} ${JSON.stringify(rest)}`;
}

/**
 * Returns a caching `decodeStatus` for all peers of a simulation, so that a broadcast status message is decoded once.
 * Errors are not cached: every peer detects an invalid message itself.
 */
export function sharedStatuses(): typeof decodeStatus {
  const read = new WeakMap<Uint8Array, { readonly author: PeerName; readonly status: Status }>();
  return (bytes, author) => {
    const known = read.get(bytes);
    if (known?.author === author) return known.status;
    const status = decodeStatus(bytes, author);
    read.set(bytes, { author, status });
    return status;
  };
}
