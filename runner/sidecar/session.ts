import { resolve } from 'node:path';
import type { OwnShard } from '../../peer/membership/shard-assignment.ts';
import type { StartSource } from '../../peer/sidecar/joining/loop-startup.ts';
import type { ModelLayout } from '../../peer/sidecar/model-layout.ts';
import type { Sidecar } from '../../peer/sidecar/sidecar.ts';
import { CHUNK_ENTRIES, CHUNK_VALUES, createChunk, requireFiniteWeights } from '../../peer/sync/loop-weights.ts';
import { bytesOf, RegionWriter } from '../../peer/sync/region.ts';
import type { RegionName } from '../../protocols/tensors/messages.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import type { CreateSpool } from '../../src/support/spool.ts';
import type { LoopLog } from './loop-log.ts';
import type { LoopOptions } from './loop-options.ts';
import { BUFFER_SLOTS, PROBE_BATCHES, type Request, type Responses, SLOT_VALUES } from './messages.ts';
import type { ChunkSlots } from './transfer-buffer.ts';

/** A sidecar together with the network and the files that it runs on. */
export interface OpenedSidecar {
  readonly sidecar: Sidecar;
  readonly options: Pick<LoopOptions, 'name' | 'state'>;
  readonly peers: number;
  readonly eventsFile?: string | null;
  readonly shard: OwnShard;
  readonly addresses: () => readonly string[];
  readonly createSpool: CreateSpool;
  /** Calls `Sidecar.join`. It may fail earlier, for example if the swarm has another key. */
  join(): Promise<StartSource>;
  /** Stops the sidecar, and releases the state folder and the event sinks. */
  close(): Promise<void>;
}

type RequestOf<Op> = Extract<Request, { op: Op }>;

/** A longer timer would fire at once. */
const MAX_TIMER_MS = 2 ** 31 - 1;

const timerMs = (seconds: number | null) => (seconds === null ? null : Math.min(MAX_TIMER_MS, 1000 * seconds));
const namesOf = ({ tensors }: TensorLayout) => tensors.map(({ name }) => name);

/** Returns the size of a slot. A small model has small ones, so that several are in flight. */
export function slotValuesFor({ trainable }: ModelLayout): number {
  return trainable.size > 2 * BUFFER_SLOTS * SLOT_VALUES ? SLOT_VALUES : CHUNK_VALUES;
}

/** Serves the requests of one client, after its `open` request. See README.md. */
export class Session {
  readonly #model: ModelLayout;
  readonly #opened: OpenedSidecar;
  readonly #log: LoopLog;
  readonly #buffer: ChunkSlots;
  readonly #chunk = createChunk();
  /** The region that is being uploaded. */
  #writer: RegionWriter | null = null;
  #phase: 'opened' | 'uploading' | 'training' | 'finished' = 'opened';

  constructor(model: ModelLayout, opened: OpenedSidecar, log: LoopLog, buffer: ChunkSlots) {
    this.#buffer = buffer;
    this.#log = log;
    this.#model = model;
    this.#opened = opened;
  }

  /** The response to the `open` request. */
  get opening(): Responses['open'] {
    const { trainable, constants, copiesConstants } = this.#model;
    return {
      buffer: this.#buffer.path,
      slots: BUFFER_SLOTS,
      chunkValues: slotValuesFor(this.#model),
      chunkEntries: CHUNK_ENTRIES,
      regions: { weights: namesOf(trainable), constants: copiesConstants ? namesOf(constants) : [] },
    };
  }

  async handle(request: Exclude<Request, { op: 'open' }>): Promise<object> {
    const { sidecar } = this.#opened;
    if (this.#phase === 'opened') {
      this.#buffer.unlink();
      this.#phase = 'uploading';
    }
    sidecar.check();
    switch (request.op) {
      case 'upload':
      case 'download':
        if (request.region === 'weights') sidecar.sync.timer.copying(() => this.#transfer(request));
        else this.#transfer(request);
        return {};
      case 'gradient':
        sidecar.sync.rule.setGradient(request.tensor, this.#read(request.slot, 0, request.count));
        return {};
      case 'collect':
        return this.#collect(request);
      case 'decline':
        sidecar.weights.takeBackEntries(this.#read(request.slot, 0, CHUNK_VALUES), request.pieces);
        return {};
      case 'join':
        return this.#join();
      case 'sync': {
        const discarded = await sidecar.commit(request);
        const probes = sidecar.probe?.isDue ?? false;
        const variates = { ...sidecar.variates?.takeOrders(), size: sidecar.variates?.correction.length ?? 0 };
        return {
          ...this.#outlook,
          isUncorrected: sidecar.sync.isUncorrected,
          discarded,
          probes,
          variates,
        } satisfies Responses['sync'];
      }
      case 'probe':
        return { next: await sidecar.probe!.next(request.losses), batches: PROBE_BATCHES } satisfies Responses['probe'];
      case 'log':
        sidecar.log(request.values, request.steps);
        return {};
      case 'prepare':
        return sidecar.evaluation.prepare(request) satisfies Responses['prepare'];
      case 'meet':
        if (request.isInterrupted) this.interrupt();
        return { hasModel: await sidecar.beginEvaluation(timerMs(request.timeout)) } satisfies Responses['meet'];
      case 'pool': {
        if (request.isInterrupted) this.interrupt();
        const { sites, ...pooled } = await sidecar.pool(request.scores, request.weight, request);
        const weight = sites.reduce((sum, site) => sum + site.weight, 0);
        return { ...pooled, shards: sites.map(({ shard }) => shard), weight } satisfies Responses['pool'];
      }
      case 'stop':
        sidecar.status.stop();
        return {};
      case 'end':
        sidecar.blocked(request.blockedMs ?? 0);
        return sidecar.end(request.steps, request, request.best) satisfies Promise<Responses['end']>;
      case 'finish':
        return this.#finish(request.timeout);
    }
  }

  /** See `LoopEvaluation.interrupt`. */
  interrupt(): void {
    this.#opened.sidecar.evaluation.interrupt();
  }

  /** Writes a checkpoint after an unexpected error. Returns the state folder, or null if nothing was saved. */
  async rescue(): Promise<string | null> {
    const { sidecar, options } = this.#opened;
    return this.#phase === 'training' && (await sidecar.rescue()) ? options.state! : null;
  }

  /** Leaves the swarm for this reason if the loop has not finished, and releases everything. */
  async close(reason: string): Promise<void> {
    this.#buffer.unlink();
    try {
      if (this.#phase === 'training') this.#log.ended(await this.#opened.sidecar.leave(reason));
    } finally {
      await this.#opened.close();
    }
  }

  get #outlook(): Pick<Responses['sync'], 'next' | 'done' | 'progress'> {
    const { sync, status } = this.#opened.sidecar;
    return { next: sync.plan, done: status.isDone, progress: status.schedule?.progress ?? null };
  }

  #read(slot: number, at: number, count: number): Float32Array {
    const values = this.#chunk.subarray(0, count);
    this.#buffer.read(slot, values, at);
    return values;
  }

  /** Works through a slot in chunks that fit in the processor's cache. */
  #transfer(request: RequestOf<'upload' | 'download'>): void {
    const { slot } = request;
    for (let at = 0; at < request.count; at += CHUNK_VALUES) {
      const [offset, count] = [request.offset + at, Math.min(CHUNK_VALUES, request.count - at)];
      if (request.op === 'upload') this.#upload(request, this.#read(slot, at, count), offset);
      else this.#buffer.write(slot, this.#download(request.region, offset, count), at);
    }
  }

  #collect({ slot, from, isEarly }: RequestOf<'collect'>): Responses['collect'] {
    const collected = this.#opened.sidecar.sync.collect(this.#chunk, from, isEarly);
    const entries = collected.pieces.reduce((sum, { count }) => sum + count, 0);
    for (const at of [0, CHUNK_ENTRIES]) this.#buffer.write(slot, this.#chunk.subarray(at, at + entries), at);
    return collected;
  }

  #upload({ region, stepSize = null, steps, ranks }: RequestOf<'upload'>, values: Float32Array, offset: number): void {
    const { sync, weights, variates, evaluation } = this.#opened.sidecar;
    if (region === 'weights') sync.upload(values, offset, stepSize, steps);
    else if (region === 'declined') weights.takeBack(values, offset);
    else if (region === 'variates') variates!.upload(values, offset, ranks!);
    else if (region === 'replica') evaluation.region(region).set(bytesOf(values), values.BYTES_PER_ELEMENT * offset);
    else this.#writeRegion(region, values, offset);
  }

  #writeRegion(region: RegionName, values: Float32Array, offset: number): void {
    const { sidecar, createSpool } = this.#opened;
    const layout = sidecar.tensors.layouts[region];
    if (region === 'start') requireFiniteWeights(layout, values, offset);
    if (offset === 0) this.#writer = new RegionWriter(createSpool());
    this.#writer!.append(bytesOf(values));
    if (offset + values.length === layout.size) sidecar.tensors.regions[region] = this.#writer!.finish();
  }

  #download(region: RequestOf<'download'>['region'], offset: number, count: number): Float32Array {
    const { sidecar } = this.#opened;
    if (region === 'weights') return sidecar.sync.download(offset, count);
    if (region === 'current') return sidecar.weights.handedOut(offset, count);
    if (region === 'probe') return sidecar.weights.startPlus(sidecar.probe!.change, offset, count);
    if (region === 'shared') return sidecar.weights.final(offset, count);
    if (region === 'variates') return sidecar.variates!.correction.subarray(offset, offset + count);
    const isShared = region === 'constants' || region === 'buffers';
    const content = isShared ? sidecar.tensors.regions[region]!.content : sidecar.evaluation.region(region);
    const values = this.#chunk.subarray(0, count);
    content.readInto(bytesOf(values), values.BYTES_PER_ELEMENT * offset);
    return values;
  }

  async #join(): Promise<Responses['join']> {
    const { sidecar, options, peers, addresses, join } = this.#opened;
    const source = await join();
    const shard = this.#opened.shard.number;
    this.#phase = 'training';
    this.#log.joined({ name: options.name, state: options.state, shard, peers, source }, () => sidecar.activity);
    const { step, tensors } = sidecar;
    const { hasNewConstants } = tensors;
    return { shard, peers, step, addresses: addresses(), hasNewConstants, ...this.#outlook };
  }

  async #finish(timeoutSeconds: number | null): Promise<Responses['finish']> {
    const { sidecar, eventsFile } = this.#opened;
    const result = await sidecar.finish(timerMs(timeoutSeconds));
    this.#phase = 'finished';
    this.#log.ended(result);
    const { fingerprint, localSteps, rounds, bytesSent, bytesReceived, blockedSeconds, model } = result.report;
    const summary = {
      fingerprint,
      replicaFingerprint: result.compressed?.digest.slice(0, fingerprint.length) ?? fingerprint,
      complete: result.isComplete,
      steps: localSteps,
      syncs: rounds,
      bytesSent,
      bytesReceived,
      blockedSeconds,
      unpublished: result.report.unpublished ?? 1,
      warnings: [...this.#log.warnings],
    };
    const hasShared = model !== 'own';
    const buffers = hasShared && sidecar.tensors.mustDownloadBuffers ? namesOf(sidecar.tensors.layouts.buffers) : [];
    const { tensors = [], bits } = sidecar.weights.compressor?.plan ?? {};
    const grids = tensors.flatMap(({ name, groupSize }) => (groupSize === null ? [] : [[name, { bits, groupSize }]]));
    return {
      summary,
      isMain: result.isMain,
      bestLoss: result.bestLoss,
      results: hasShared && eventsFile ? { file: resolve(eventsFile), peer: sidecar.name } : null,
      hasShared,
      buffers,
      grids: Object.fromEntries(grids),
    };
  }
}
