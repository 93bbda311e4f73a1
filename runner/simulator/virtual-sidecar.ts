import type { PeerEvent } from '../../peer/events/events.ts';
import { OwnShard } from '../../peer/membership/shard-assignment.ts';
import { modelLayoutOf } from '../../peer/sidecar/model-layout.ts';
import { Sidecar } from '../../peer/sidecar/sidecar.ts';
import { sidecarConfigOf, sidecarLimits } from '../../peer/sidecar/sidecar-config.ts';
import { addressOf } from '../../protocols/transports/simulated/addresses.ts';
import type { SimulatedHub } from '../../protocols/transports/simulated/hub.ts';
import { Identity } from '../../src/sum/identity.ts';
import type { Clock } from '../../src/support/clock.ts';
import { sleep } from '../../src/support/clock.ts';
import { MemorySpool } from '../../src/support/memory-spool.ts';
import { Mutex } from '../../src/support/mutex.ts';
import type { LoopLog } from '../sidecar/loop-log.ts';
import { compressionOf, criterionOf } from '../sidecar/loop-options.ts';
import type { Request, Responses } from '../sidecar/messages.ts';
import { BUFFER_SLOTS, parseRequest, SLOT_VALUES } from '../sidecar/messages.ts';
import { Session } from '../sidecar/session.ts';
import type { ChunkSlots } from '../sidecar/transfer-buffer.ts';
import { peerName } from './virtual-peer.ts';

export interface VirtualSidecarComponents {
  readonly hub: SimulatedHub;
  readonly clock: Clock;
  readonly emit: (event: PeerEvent) => void;
  readonly log: LoopLog;
}

/** Passes chunks in memory. */
class MemorySlots implements ChunkSlots {
  readonly path = '';
  readonly words = new Float32Array(BUFFER_SLOTS * SLOT_VALUES);

  load(view: Float32Array): Float32Array {
    return view;
  }

  store(): void {}

  unlink(): void {}

  close(): void {}
}

/** Serves a loop's requests as the sidecar process does, but in this process, on virtual time and a simulated network. */
export class VirtualSidecar {
  readonly slots: ChunkSlots = new MemorySlots();
  readonly #components: VirtualSidecarComponents;
  readonly #place: { readonly index: number; readonly peers: number };
  readonly #mutex = new Mutex();
  #session: Session | null = null;
  #closed: Promise<void> | null = null;

  constructor(components: VirtualSidecarComponents, place: { index: number; peers: number }) {
    this.#components = components;
    this.#place = place;
  }

  request<Op extends Request['op']>(given: Request & { op: Op }): Promise<Responses[Op]> {
    return this.#mutex.run(async () => {
      const request = parseRequest(given);
      if (request.op !== 'open') return this.#session!.handle(request);
      this.#session = this.#open(request);
      return this.#session.opening;
    }) as Promise<Responses[Op]>;
  }

  close(reason: string): Promise<void> {
    this.#closed ??= this.#session?.close(reason) ?? Promise.resolve();
    return this.#closed;
  }

  #open({ tensors, options, script, framework, broadcastsBuffers }: Extract<Request, { op: 'open' }>): Session {
    const { hub, clock, emit, log } = this.#components;
    const { index, peers } = this.#place;
    const model = modelLayoutOf(tensors);
    const launch = { name: options.name ?? null, script, step: options.step ?? 0 };
    const config = sidecarConfigOf(model, peers, launch.name, options.untrusted);
    const parameters = config.layout.size;
    const network = hub.network(peerName(index));
    const shard = new OwnShard(index);
    const createSpool = () => new MemorySpool();
    let origins = 0n;
    const sidecar = new Sidecar(
      { network, clock, createSpool, yieldToIo: () => sleep(clock, 0) },
      {
        config,
        model,
        run: { name: launch.name ?? script, peers, parameters },
        launch,
        framework,
        broadcastsBuffers,
        shard,
        identity: new Identity(network.self, () => ++origins),
        join: index === 0 ? [] : [addressOf(peerName(0))],
        budget: options.budget ?? null,
        maxSteps: options.maxSteps ?? null,
        batchSize: options.batchSize ?? null,
        compression: compressionOf(model, options),
        ...sidecarLimits(parameters),
        keepBest: criterionOf(options),
        state: null,
        emit: (event) => {
          emit(event);
          log.event(event, true);
        },
      },
    );
    const controls = { addresses: () => network.addresses, join: () => sidecar.join(), close: () => sidecar.stop() };
    return new Session(model, { sidecar, options, peers, shard, createSpool, ...controls }, log, this.slots);
  }
}
