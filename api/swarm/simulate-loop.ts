import { RelayForwarder } from '../../peer/forwarding/relay-forwarder.ts';
import { SimulatedHub } from '../../protocols/transports/simulated/hub.ts';
import { LoopLog } from '../../runner/sidecar/loop-log.ts';
import { VirtualSidecar } from '../../runner/simulator/virtual-sidecar.ts';
import { START_MS } from '../../scenarios/simulation.ts';
import { sleep } from '../../src/support/clock.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { rejectOnAbort } from '../../src/support/linked-abort.ts';
import { seededRandom } from '../../src/support/random.ts';
import { VirtualClock } from '../../src/support/virtual-clock.ts';
import { MAX_PEERS } from '../../src/swarm-config.ts';
import type { JoinOptions, SidecarHost } from './join-swarm.ts';
import { joinThrough } from './join-swarm.ts';
import type { SimulateOptions } from './simulate.ts';
import { BYTES_PER_MBIT, resolveSimulation } from './simulate.ts';
import type { Swarm } from './swarm-handle.ts';

const RELAY = 'relay';

export interface SimulateLoopOptions extends SimulateOptions {
  /** The number of copies of the loop. */
  readonly peers: number;
  /** The speed of each peer, by shard. A step takes `stepMs` divided by it. Defaults to 1. */
  readonly speeds?: readonly number[];
  /** Adds a relay with this bandwidth and budget, which forwards the updates of peers with slow uplinks. */
  readonly relayMbits?: number;
}

/** Like `joinSwarm`, for one simulated peer. Options for addresses, keys, files and shards are ignored. */
export type SimulatedJoin = <Batch>(options: JoinOptions<Batch>) => Promise<Swarm>;

/**
 * Runs copies of your own loop in this process, on virtual time and simulated links, and returns what each returns. A
 * copy calls the `join` that it is given instead of `joinSwarm`. Virtual time passes whenever all copies are waiting, so
 * load the data first: a loop that awaits no real I/O gives the same bits every time.
 *
 * @throws MurmurError with the code CONFIG_INVALID, or whatever a loop throws
 */
export async function simulateLoop<T>(
  loop: (join: SimulatedJoin, shard: number) => Promise<T>,
  { peers, speeds = [], relayMbits, ...options }: SimulateLoopOptions,
): Promise<T[]> {
  if (!Number.isInteger(peers) || peers < 1 || peers > MAX_PEERS) {
    const hint = `use an integer from 1 to ${MAX_PEERS}`;
    throw new MurmurError({ code: 'CONFIG_INVALID', field: 'peers', problem: `${peers} is out of range`, hint });
  }
  for (const [field, values] of Object.entries({ speeds, relayMbits: [relayMbits ?? 1] })) {
    if (values.every((value) => value > 0 && Number.isFinite(value))) continue;
    throw new MurmurError({ code: 'CONFIG_INVALID', field, problem: 'is out of range', hint: 'use positive numbers' });
  }
  const { stepMs, link, observers } = resolveSimulation(options);
  const clock = new VirtualClock(START_MS);
  const bytesPerSecond = BYTES_PER_MBIT * (relayMbits ?? 0);
  const hub = new SimulatedHub(
    { clock, random: seededRandom('links') },
    {
      bandwidthOf: (peer) => (peer === RELAY ? { bytesPerSecond, downBytesPerSecond: bytesPerSecond } : link),
      pathOf: () => link,
    },
  );
  if (relayMbits !== undefined) {
    const network = hub.relay(RELAY);
    new RelayForwarder({ network, clock }, bytesPerSecond, (peer, problem) => {
      throw new Error(`the simulated peer ${peer} sent an invalid message: ${problem}`);
    });
    await network.start();
  }
  const copies = Array.from({ length: peers }, async (_, index) => {
    let sidecar: VirtualSidecar | undefined;
    const host: SidecarHost = {
      connect(write) {
        const log = new LoopLog(clock, (level, line) => write[level](line));
        sidecar = new VirtualSidecar({ hub, clock, log, emit: observers.onEvent ?? (() => {}) }, { index, peers });
        return sidecar;
      },
      openSlots: () => sidecar!.slots,
      passStep: () => sleep(clock, stepMs / (speeds[index] ?? 1)),
    };
    const join: SimulatedJoin = ({ shard: _shard, listen: _listen, state: _state, onInfo = () => {}, ...given }) =>
      joinThrough(host, { ...given, onInfo });
    try {
      return await loop(join, index);
    } finally {
      await sidecar?.close('the loop has returned');
    }
  });
  return clock.run(Promise.race([Promise.all(copies), rejectOnAbort(observers.signal)]));
}
