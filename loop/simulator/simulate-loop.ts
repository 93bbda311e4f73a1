import type * as z from 'zod';
import { type Links, linksOf } from '../../protocols/transports/simulated/link-settings.ts';
import { resolveSimulation, type SimulateOptions } from '../../runner/simulator/simulate-options.ts';
import { check } from '../../src/config/check.ts';
import { machinesOf, simulationSchema } from '../../src/config/simulation.ts';
import { MAX_PEERS } from '../../src/config/swarm-config.ts';
import { configError } from '../../src/support/errors.ts';
import { BYTES_PER_MBIT } from '../../src/support/units.ts';
import { type JoinOptions, joinThrough, type SidecarHost } from '../client/join-swarm.ts';
import type { Swarm } from '../client/swarm-handle.ts';
import { BUFFER_SLOTS } from '../process/messages.ts';
import type { ChunkSlots } from '../process/transfer-buffer.ts';
import type { LoopMachine } from './loop-machine.ts';
import { virtualStorage } from './virtual-storage.ts';

const RELAY = 'relay';

export interface SimulateLoopOptions extends SimulateOptions {
  /** The number of copies of the loop. */
  readonly peers: number;
  /** The speed of each peer, by shard. A step takes `stepMs` divided by it. Defaults to 1. */
  readonly speeds?: readonly number[];
  /** Adds a relay with this bandwidth and budget, which forwards the updates of peers with slow uplinks. */
  readonly relayMbits?: number;
  /** Seeds the simulated network, such as the jitter that a `relink` adds. Defaults to 1. */
  readonly seed?: number;
  /** The faults of a scenario. A copy that crashes never continues, and a `start` calls the loop again. */
  readonly faults?: z.input<typeof simulationSchema>['faults'];
}

/** Like `joinSwarm`, for one simulated peer. Options for addresses, keys, files and shards are ignored. */
export type SimulatedJoin = <Batch>(options: JoinOptions<Batch>) => Promise<Swarm>;

/**
 * Runs copies of your own loop in this process, on virtual time and simulated links, and returns what the survivors return. A
 * copy calls the `join` that it is given instead of `joinSwarm`. Virtual time passes whenever all copies are waiting, so
 * load the data first: a loop that awaits no real I/O gives the same bits every time.
 *
 * @throws MurmurError with the code CONFIG_INVALID, or whatever a loop throws
 */
export async function simulateLoop<T>(
  loop: (join: SimulatedJoin, shard: number) => Promise<T>,
  { peers, speeds = [], relayMbits, seed = 1, faults: givenFaults, ...options }: SimulateLoopOptions,
): Promise<T[]> {
  if (!Number.isInteger(peers) || peers < 1 || peers > MAX_PEERS) {
    const hint = `use an integer from 1 to ${MAX_PEERS}`;
    throw configError('peers', `${peers} is out of range`, hint);
  }
  for (const [field, values] of Object.entries({ speeds, relayMbits: [relayMbits ?? 1] })) {
    if (values.every((value) => value > 0 && Number.isFinite(value))) continue;
    throw configError(field, 'is out of range', 'use positive numbers');
  }
  const { stepMs, link, observers } = resolveSimulation(options);
  const checked = check(
    simulationSchema,
    { faults: givenFaults },
    { name: 'the options', hint: () => 'correct the fault' },
  );
  const bytesPerSecond = BYTES_PER_MBIT * (relayMbits ?? 0);
  const withRelay = ({ bandwidthOf, pathOf }: Links): Links => ({
    bandwidthOf: (peer) =>
      peer === RELAY ? { bytesPerSecond, downBytesPerSecond: bytesPerSecond } : bandwidthOf(peer),
    pathOf: (from, to) => pathOf(from === RELAY ? to : from, to === RELAY ? from : to),
  });
  const slowness = Array.from({ length: machinesOf(checked, peers) }, (_, index) => 1 / (speeds[index] ?? 1));
  const { faultsOf } = await import('../../runner/simulator/faults.ts');
  const { VirtualLoops } = await import('./virtual-loops.ts');
  const loops = new VirtualLoops(
    {
      seed,
      peers,
      links: withRelay(linksOf(link)),
      model: { stepMs, evaluationMs: 0, slowness },
      coding: 'free',
      faults: faultsOf(checked.faults, peers).map((each) =>
        each.kind === 'relink' ? { ...each, link: withRelay(linksOf(each.link)) } : each,
      ),
      onEvent: (event) => observers.onEvent?.(event),
    },
    async (machine, power) => {
      try {
        return await loop(joinOn(machine), machine.index);
      } finally {
        if (!power.aborted) await machine.sidecar?.close('the loop has returned');
      }
    },
  );
  if (relayMbits !== undefined) await loops.simulator.relay(RELAY, bytesPerSecond);
  return loops.run(observers.signal);
}

export function joinOn(machine: LoopMachine): SimulatedJoin {
  const host: SidecarHost = {
    connect: (log) => machine.connect({ write: (level, line) => log[level](line), createSlots: slotsInMemory }),
    openSlots: () => machine.sidecar!.slots,
    openStorage: () => virtualStorage(machine.sidecar!),
  };
  return ({ shard: _shard, listen: _listen, state: _state, onInfo = () => {}, ...given }) =>
    joinThrough(host, { ...given, onInfo });
}

export function slotsInMemory(chunkValues: number): ChunkSlots {
  const words = new Float32Array(BUFFER_SLOTS * chunkValues);
  return { path: '', words, load: (view) => view, store() {}, unlink() {}, close() {} };
}
