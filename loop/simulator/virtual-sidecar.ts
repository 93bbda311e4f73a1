import pLimit from 'p-limit';
import type { PeerEvent } from '../../peer/events/events.ts';
import { OwnShard } from '../../peer/membership/shard-assignment.ts';
import { addressOf } from '../../protocols/transports/simulated/addresses.ts';
import { CodingTime } from '../../runner/simulator/coding-time.ts';
import type { VirtualMachine } from '../../runner/simulator/virtual-machine.ts';
import { peerName } from '../../runner/simulator/virtual-peer.ts';
import type { Coding } from '../../src/config/simulation.ts';
import { MemorySpool } from '../../src/support/memory-spool.ts';
import { type Clock, sleep } from '../../src/system/clock.ts';
import type { Disk } from '../../src/system/disk.ts';
import { type LogLevel, LoopLog } from '../process/loop-log.ts';
import type { LoopOptions } from '../process/loop-options.ts';
import { parseRequest, type Request, type Responses } from '../process/messages.ts';
import { Session, slotValuesFor } from '../process/session.ts';
import { sidecarSettingsOf } from '../process/sidecar-settings.ts';
import type { ChunkSlots } from '../process/transfer-buffer.ts';
import { modelLayoutOf } from '../sidecar/model-layout.ts';
import { throwSpelledFor } from '../sidecar/option-spelling.ts';
import type { Sidecar } from '../sidecar/sidecar.ts';
import type { LoopSimulator } from './loop-simulator.ts';

export interface VirtualSidecarComponents {
  readonly simulator: LoopSimulator;
  readonly machine: VirtualMachine;
  readonly disk: Disk;
  /** Aborts when the machine crashes. */
  readonly power: AbortSignal;
  readonly emit: (event: PeerEvent) => void;
}

/** What a simulation decides for a loop, whatever it passes to `join`. */
export interface VirtualPlace {
  readonly index: number;
  readonly peers: number;
  readonly join: readonly string[];
  readonly state: string | null;
  readonly coding: Coding;
}

/** The side of a loop's client. */
export interface VirtualClient {
  readonly write: (level: LogLevel, line: string) => void;
  readonly createSlots: (chunkValues: number) => ChunkSlots;
  /** Applies unless the loop passes its own. */
  readonly defaults?: Pick<LoopOptions, 'name' | 'budget'>;
  /** The file to which it appends the results of its final model. */
  readonly resultsFile?: string;
}

interface Opened {
  readonly session: Session;
  readonly sidecar: Sidecar;
  readonly slots: ChunkSlots;
  readonly coding: CodingTime;
}

/** Serves a loop's requests as the sidecar process does, but in a `LoopSimulator`. After a crash, it never answers. */
export class VirtualSidecar {
  hasFinished = false;
  readonly #components: VirtualSidecarComponents;
  readonly #place: VirtualPlace;
  readonly #client: VirtualClient;
  readonly #mutex = pLimit(1);
  #framework = '';
  #opened: Opened | null = null;
  #closed: Promise<void> | null = null;

  constructor(components: VirtualSidecarComponents, place: VirtualPlace, client: VirtualClient) {
    this.#components = components;
    this.#place = place;
    this.#client = client;
  }

  /** The disk and the clock of its machine. */
  get machine(): { readonly disk: Disk; readonly clock: Clock } {
    return { disk: this.#components.disk, clock: this.#components.simulator.clock };
  }

  get slots(): ChunkSlots {
    return this.#opened!.slots;
  }

  request<Op extends Request['op']>(given: Request & { op: Op }): Promise<Responses[Op]> {
    const request: Request = given;
    if (request.op === 'open') this.#framework = request.framework;
    return this.#mutex(async () => (this.#components.power.aborted ? {} : this.#serve(parseRequest(given))))
      .catch((error) => throwSpelledFor(this.#framework, error))
      .finally(() => this.#components.power.aborted && new Promise(() => {})) as Promise<Responses[Op]>;
  }

  close(reason: string): Promise<void> {
    this.#closed ??= this.#opened?.session.close(reason).finally(() => this.#release()) ?? Promise.resolve();
    return this.#closed;
  }

  /** Stops without a word to the other peers. */
  kill(): void {
    this.#closed = Promise.resolve();
    void this.#opened?.sidecar.stop();
    this.#release();
  }

  #release(): void {
    this.#opened?.session.release();
    this.#opened = null;
  }

  async #serve(request: ReturnType<typeof parseRequest>): Promise<object> {
    if (request.op === 'open') {
      this.#opened = this.#open(request);
      return { ...this.#opened.session.opening, isSimulated: true };
    }
    const { simulator, machine } = this.#components;
    const { session, sidecar, coding } = this.#opened!;
    // The times that a client measures are real ones, so they are replaced.
    switch (request.op) {
      case 'step':
        await coding.beforeStep();
        await sleep(simulator.clock, machine.stepsMs(request.steps));
        return {};
      case 'exchange': {
        const waitedMs = await coding.beforeSync();
        const response = await session.handle({ ...request, blockedMs: waitedMs, waitedMs });
        coding.charge(sidecar.activity, true);
        return response;
      }
      case 'sync': {
        await coding.beforeSync();
        const response = await session.handle(request);
        coding.charge(sidecar.activity, false);
        return response;
      }
      case 'pool':
        await sleep(simulator.clock, machine.evaluationMs());
        return session.handle(request);
      case 'end':
        return session.handle({ ...request, blockedMs: await coding.beforeSync() });
      case 'finish': {
        const response = await session.handle(request);
        this.hasFinished = true;
        return response;
      }
      default:
        return session.handle(request);
    }
  }

  #open(request: Extract<ReturnType<typeof parseRequest>, { op: 'open' }>): Opened {
    const { simulator, disk, emit } = this.#components;
    const { index, peers, join, state } = this.#place;
    const { write, createSlots, defaults, resultsFile = null } = this.#client;
    const options = { ...defaults, ...request.options, state: state ?? undefined };
    const model = modelLayoutOf(request.tensors);
    const coding = new CodingTime(simulator.clock, this.#place.coding, model.trainable.size);
    const log = new LoopLog(simulator.clock, write);
    const [name, shard] = [peerName(index), new OwnShard(index)];
    const sidecar = simulator.createSidecar(
      name,
      { disk, chargedCosts: coding.costs },
      {
        ...sidecarSettingsOf({ ...request, options }, model, peers),
        shard,
        join,
        emit: (event) => {
          emit(event);
          log.event(event);
        },
      },
    );
    const slots = createSlots(slotValuesFor(model));
    const opened = {
      sidecar,
      options,
      peers,
      shard,
      eventsFile: resultsFile,
      createSpool: () => new MemorySpool(),
      addresses: () => [addressOf(name)],
      join: () => sidecar.join(),
      close: () => sidecar.stop(),
    };
    return { session: new Session(model, opened, log, slots), sidecar, slots, coding };
  }
}
