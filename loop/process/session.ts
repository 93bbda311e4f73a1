import { resolve } from 'node:path';
import { CHUNK_VALUES } from '../../peer/accumulator/vectors/replica-weights.ts';
import type { OwnShard } from '../../peer/membership/shard-assignment.ts';
import { normalizedScaleOf, sgdScaleOf } from '../../peer/sync/learning-rate-scale.ts';
import { releasePages } from '../../src/kernels/mapped-memory.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import { describeFailure } from '../../src/support/errors.ts';
import type { CreateSpool } from '../../src/support/spool.ts';
import { MAX_TIMEOUT_MS } from '../../src/system/system-clock.ts';
import { partialResult } from '../sidecar/finishing/partial-result.ts';
import type { StartSource } from '../sidecar/joining/loop-startup.ts';
import type { ModelLayout } from '../sidecar/model-layout.ts';
import { failureSpelledFor } from '../sidecar/option-spelling.ts';
import type { Sidecar } from '../sidecar/sidecar.ts';
import { CHUNK_ENTRIES, entriesIn } from '../sidecar/syncing/entry-chunks.ts';
import type { LoopLog } from './loop-log.ts';
import type { LoopOptions } from './loop-options.ts';
import { BUFFER_SLOTS, PROBE_BATCHES, type Request, type Responses, SLOT_VALUES } from './messages.ts';
import { RegionTransfer } from './region-transfer.ts';
import { Stages } from './stages.ts';
import type { ChunkSlots } from './transfer-buffer.ts';

/** A sidecar together with the network and the files that it runs on. */
export interface OpenedSidecar {
  /** Throws SAVE_FAILED if the latest checkpoint could not be written. */
  readonly requireSaved?: () => void;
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

const timerMs = (seconds: number | null) => (seconds === null ? null : Math.min(MAX_TIMEOUT_MS, 1000 * seconds));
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
  readonly #regions: RegionTransfer;
  readonly #stages: Stages;
  #phase: 'opened' | 'uploading' | 'training' | 'finished' = 'opened';

  constructor(model: ModelLayout, opened: OpenedSidecar, log: LoopLog, buffer: ChunkSlots) {
    this.#buffer = buffer;
    this.#regions = new RegionTransfer(opened.sidecar, buffer, opened.createSpool);
    this.#stages = new Stages(opened.sidecar);
    this.#log = log;
    this.#model = model;
    this.#opened = opened;
  }

  /** The response to the `open` request. */
  get opening(): Responses['open'] {
    const { trainable, constants, copiesConstants } = this.#model;
    return {
      buffer: this.#buffer.path,
      isSimulated: false,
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
    if ('data' in request && request.data !== undefined) sidecar.data.record(request.data);
    switch (request.op) {
      case 'upload':
        await this.#regions.upload(request);
        return {};
      case 'download':
        await this.#regions.download(request);
        return {};
      case 'map':
        // A client with stages hardly uses the slots until it finishes.
        releasePages(this.#buffer.words);
        this.#stages.map(request);
        return {};
      case 'exchange': {
        const response = this.#synced(await this.#stages.exchange(request));
        const collected = request.collects
          ? await this.#stages.collect(request.stage, 0, true)
          : { pieces: [], next: null };
        return { ...response, collected } satisfies Responses['exchange'];
      }
      case 'gradient':
        sidecar.sync.rule.setGradient(request.tensor, this.#regions.read(request.slot, request.count));
        return {};
      case 'collect':
        if (request.stage === null) return this.#regions.collect(request);
        return this.#stages.collect(request.stage, request.from, request.isEarly);
      case 'decline':
        sidecar.weights.takeBackEntries(entriesIn(this.#regions.read(request.slot, CHUNK_VALUES)), request.pieces);
        return {};
      case 'join':
        return this.#join();
      case 'step':
        return {};
      case 'sync':
        return this.#synced(await sidecar.sync.commit(request));
      case 'rate':
        sidecar.sync.rate.current = request.learningRate;
        return {};
      case 'load':
        sidecar.beginLoad(request.steps);
        return {};
      case 'settle':
        return {
          next: (await sidecar.pollLoad(request.steps)) ? sidecar.sync.plan : null,
        } satisfies Responses['settle'];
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
      case 'warn':
        sidecar.warn(request.code, request.message);
        return {};
      case 'data':
        sidecar.status.mistakes.setData(request);
        return {};
      case 'observe':
        sidecar.status.mistakes.observe(request.observation);
        return {};
      case 'scale': {
        const peers = sidecar.activity.peersInReach;
        const scale = request.sgd === null ? normalizedScaleOf(peers) : sgdScaleOf(request.sgd, 1 / peers);
        return { scale } satisfies Responses['scale'];
      }
      case 'end':
        this.#stages.close();
        sidecar.blocked(request.blockedMs ?? 0);
        sidecar.hasFixedShare = request.hasFixedShare ?? false;
        return sidecar.end(request.steps, request, request.best) satisfies Promise<Responses['end']>;
      case 'finish':
        return this.#finish(request.timeout, request.sharesData);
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

  /** Leaves the swarm for this reason if the loop has not finished, and releases everything. Throws SAVE_FAILED. */
  async close(reason: string): Promise<void> {
    this.#buffer.unlink();
    try {
      if (this.#phase === 'training') this.#log.ended(await this.#opened.sidecar.leave(reason));
      else if (this.#phase !== 'finished') return;
      this.#opened.requireSaved?.();
    } finally {
      await this.#opened.close();
    }
  }

  /** Closes the shared files and stops the log, in a process that outlives the session. */
  release(): void {
    this.#buffer.unlink();
    this.#buffer.close();
    this.#stages.close();
    this.#log.close();
  }

  get #outlook(): Pick<Responses['sync'], 'next' | 'deal' | 'done' | 'progress'> {
    const { sync, status, data } = this.#opened.sidecar;
    const deal = data.deal(status.schedule !== null);
    return { next: sync.plan, deal, done: status.isDone, progress: status.schedule?.progress ?? null };
  }

  #synced(discarded: boolean): Responses['sync'] {
    const { sidecar } = this.#opened;
    const probes = sidecar.probe?.isDue ?? false;
    const variates = { ...sidecar.variates?.takeOrders(), size: sidecar.variates?.correction.length ?? 0 };
    return { ...this.#outlook, isUncorrected: sidecar.sync.isUncorrected, discarded, probes, variates };
  }

  async #join(): Promise<Responses['join']> {
    const { sidecar, options, peers, addresses, join } = this.#opened;
    const source = await join();
    const shard = this.#opened.shard.number;
    this.#phase = 'training';
    this.#log.joined({ name: options.name, state: options.state, shard, peers, source }, () => sidecar.activity);
    const { step, earlierSteps, tensors, dataShare: share } = sidecar;
    const { hasNewConstants } = tensors;
    const state =
      options.state === undefined ? null : { folder: resolve(options.state), isRestored: sidecar.isRestored };
    return {
      shard,
      peers,
      share,
      step,
      earlierSteps,
      furtherSteps: sidecar.data.furtherSteps,
      addresses: addresses(),
      hasNewConstants,
      state,
      ...this.#outlook,
    };
  }

  async #finish(timeoutSeconds: number | null, sharesData: boolean): Promise<Responses['finish']> {
    const { sidecar, options, eventsFile } = this.#opened;
    const result = await sidecar.finish(timerMs(timeoutSeconds), sharesData);
    this.#phase = 'finished';
    if (sidecar.hasOutlastedSite) this.#log.outlastedSite();
    this.#log.ended(result);
    const partial = partialResult(result.report, options.state ?? null, sidecar.status.splitsData);
    const failure = partial && failureSpelledFor(sidecar.framework, partial);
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
      incomplete: failure && { failure, message: describeFailure(failure) },
      isMain: result.isMain,
      bestLoss: result.bestLoss,
      results: hasShared && eventsFile ? { file: resolve(eventsFile), peer: sidecar.name } : null,
      hasShared,
      buffers,
      grids: Object.fromEntries(grids),
    };
  }
}
