import { RelayForwarder } from '../../peer/forwarding/relay-forwarder.ts';
import { SimulatedHub } from '../../protocols/transports/simulated/hub.ts';
import type { LinkSettings, Links } from '../../protocols/transports/simulated/link-settings.ts';
import type { Trace } from '../../protocols/transports/simulated/trace.ts';
import { Identity } from '../../src/sum/identity.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { MemorySpool } from '../../src/support/memory-spool.ts';
import type { Random } from '../../src/support/random.ts';
import { sleep } from '../../src/system/clock.ts';
import type { VirtualClock } from '../../src/system/virtual-clock.ts';
import { Sidecar } from '../sidecar/sidecar.ts';
import type { SidecarComponents, SidecarInit } from '../sidecar/sidecar-parts.ts';

/** A sidecar takes a new origin only when it has to abandon its history. */
const ORIGINS_PER_SIDECAR = 1000n;

export interface LoopSimulatorInit {
  readonly links: LinkSettings | Links;
  readonly random: Random;
  readonly clock: VirtualClock;
  readonly trace?: Trace | undefined;
}

/** Hosts the sidecars of training loops in this process, on virtual time and a simulated network. */
export class LoopSimulator {
  readonly clock: VirtualClock;
  readonly hub: SimulatedHub;
  #sidecars = 0n;

  constructor({ links, ...components }: LoopSimulatorInit) {
    this.clock = components.clock;
    this.hub = new SimulatedHub(components, links);
  }

  createSidecar(
    name: PeerName,
    machine: Pick<SidecarComponents, 'disk' | 'chargedCosts'>,
    init: Omit<SidecarInit, 'identity'>,
  ): Sidecar {
    const { clock, hub } = this;
    let origin = ORIGINS_PER_SIDECAR * ++this.#sidecars;
    return new Sidecar(
      {
        ...machine,
        network: hub.network(name),
        clock,
        createSpool: () => new MemorySpool(),
        yieldToIo: () => sleep(clock, 0),
      },
      { ...init, identity: new Identity(name, () => origin++) },
    );
  }

  /** Starts a dedicated relay that forwards this many bytes per second. `hub.cut` kills it. */
  async relay(name: PeerName, budget: number): Promise<void> {
    const network = this.hub.relay(name);
    new RelayForwarder({ network, clock: this.clock }, budget, () => {}).start();
    await network.start();
  }
}
