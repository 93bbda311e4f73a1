import type { Pooled } from '../../loop/sidecar/evaluation/loop-evaluation.ts';
import type { UntrainedTensors } from '../../loop/sidecar/evaluation/scored-tensors.ts';
import type { SidecarResult } from '../../loop/sidecar/finishing/loop-ending.ts';
import { type ModelTensor, modelLayoutOf } from '../../loop/sidecar/model-layout.ts';
import type { Sidecar } from '../../loop/sidecar/sidecar.ts';
import { sidecarConfigOf, sidecarLimits } from '../../loop/sidecar/sidecar-config.ts';
import { entriesIn } from '../../loop/sidecar/syncing/entry-chunks.ts';
import type { SyncPlan } from '../../loop/sidecar/syncing/loop-sync.ts';
import { relativeStep, sampleIndex } from '../../peer/accumulator/guards/step-size.ts';
import { RegionWriter } from '../../peer/accumulator/region.ts';
import type { Collected, SparsePiece } from '../../peer/accumulator/vectors/collect-entries.ts';
import { CHUNK_VALUES } from '../../peer/accumulator/vectors/replica-weights.ts';
import type { PeerEvent } from '../../peer/events/events.ts';
import { OwnShard } from '../../peer/membership/shard-assignment.ts';
import type { StreamCosts } from '../../peer/planner/round-plan.ts';
import type { Streaming } from '../../peer/planner/time-to-result.ts';
import type { VariateOrders } from '../../peer/sync/variates/control-variates.ts';
import type { Scores } from '../../protocols/evaluation/messages.ts';
import type { RegionName } from '../../protocols/tensors/messages.ts';
import { syncWorkMs } from '../../runner/simulator/coding-time.ts';
import { type CompressionOptions, planCompression } from '../../src/compression/named/plan.ts';
import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import { addScaled } from '../../src/kernels/elementwise.ts';
import type { Range } from '../../src/sum/delta.ts';
import { asBytes } from '../../src/support/bytes.ts';
import { MemorySpool } from '../../src/support/memory-spool.ts';
import { runAtOnce } from '../../src/support/sliced-task.ts';
import type { Spool } from '../../src/support/spool.ts';
import type { LoopWorld } from './loop-world.ts';

export const STEP_MS = 500;
const TARGET_PERIOD = 7;
const collected = new Float32Array(CHUNK_VALUES);

export interface LoopInit {
  readonly peers: number;
  readonly shard: number;
  /** The names of the peers to join. */
  readonly join?: string | readonly string[];
  readonly name?: string;
  readonly script?: string;
  readonly step?: number;
  readonly optimizer?: 'linear' | 'adaptive';
  /** Whether the loop reports the size of its steps, as the PyTorch client does. Defaults to true. */
  readonly measuresSteps?: boolean;
  readonly size?: number;
  /** Makes the last weights a tensor of their own. */
  readonly headSize?: number;
  readonly sliceSize?: number;
  /** Replaces the two trainable tensors. `size` must be their total. */
  readonly shapes?: readonly number[][];
  readonly outputAxes?: readonly (ModelTensor['outputAxis'] | null)[];
  /** Whether a streamed sync takes effect after the next step, as with the PyTorch client's thread. */
  readonly overlapsSync?: boolean;
  /** Whether it takes effect after two steps, with the updates that had arrived by then, as on an accelerator. */
  readonly isAccelerated?: boolean;
  /** The initial weights, which replace `initial`. */
  readonly start?: Float32Array;
  /** The value of every initial weight and constant. Defaults to the shard. */
  readonly initial?: number;
  readonly precision?: ModelTensor['precision'];
  readonly broadcastsBuffers?: boolean;
  readonly budget?: number;
  readonly maxSteps?: number;
  readonly batchSize?: number;
  readonly stepMs?: number;
  /** The time for which each sync blocks the loop. */
  readonly pauseMs?: number;
  /** Charges the sidecar's work to the loop, as on a shared core. By default, it takes no time. */
  readonly costs?: StreamCosts;
  /** Whether the loop ends with the model of the lowest `loss`. */
  readonly keepsBest?: boolean;
  readonly compression?: CompressionOptions;
  readonly logBytes?: number;
  readonly streaming?: Streaming;
  /** A folder under `/data` on the world's disk. */
  readonly state?: string;
}

/** What a sync in the background has brought, and has yet to be added to the weights. */
interface PendingChange {
  /** The count of the loop's steps after which it is added. */
  readonly due: number;
  readonly correction: { readonly offset: number; readonly change: Float32Array } | null;
  readonly entries: readonly { readonly chunk: Float32Array; readonly pieces: readonly SparsePiece[] }[];
}

/** A training loop that pulls its weights toward `targetAt`, and drives its sidecar as a client does. */
export class SimulatedLoop {
  readonly name: string;
  readonly hasState: boolean;
  readonly config: SwarmConfig;
  readonly sidecar: Sidecar;
  readonly weights: Float32Array;
  /** One buffer, which counts the steps of this process. */
  readonly buffer = new Float32Array(1);
  readonly events: PeerEvent[] = [];
  readonly #world: LoopWorld;
  readonly #tensors: readonly ModelTensor[];
  readonly #optimizer: 'linear' | 'adaptive';
  measuresSteps: boolean;
  /** The weights whose steps are measured. As in the PyTorch client, an embedding table is left out. */
  readonly #measured: Float32Array;
  readonly #stepMs: number;
  readonly #pauseMs: number | undefined;
  readonly #costs: StreamCosts | undefined;
  readonly #overlapsSync: boolean;
  readonly #isAccelerated: boolean;
  readonly #pending: PendingChange[] = [];
  #chargedMs = 0;
  #takenSteps = 0;
  #wasNextAnnounced = false;
  /** Whether each sync was streamed, without repetitions. */
  readonly modes: boolean[] = [];
  /** Called after a sync whose steps were discarded. */
  onDiscarded = () => {};
  /** Those of the last sync, until the next step has been taken. */
  orders: VariateOrders = {};
  #largestStep = 0;
  #unsyncedSteps = 0;
  /** The steps since a load that the peers have yet to settle. */
  #stepsSinceLoad: number | null = null;
  #next: SyncPlan = {
    steps: 1,
    partition: null,
    collectSteps: 1,
    later: [],
    allowsRows: false,
    allowsLoads: false,
    passSteps: 1,
    patience: 1,
  };

  constructor(world: LoopWorld, name: string, init: LoopInit) {
    const { peers, shard, size = 64, headSize = 0, initial = shard, precision = 'float32' } = init;
    this.#optimizer = init.optimizer ?? 'linear';
    this.measuresSteps = init.measuresSteps ?? true;
    this.#stepMs = init.stepMs ?? STEP_MS;
    this.#pauseMs = init.pauseMs;
    this.#costs = init.costs;
    this.#isAccelerated = init.isAccelerated ?? false;
    this.#overlapsSync = init.overlapsSync ?? this.#isAccelerated;
    const trainable = (name: string, shape: number[], outputAxis?: ModelTensor['outputAxis']): ModelTensor[] =>
      shape.includes(0) ? [] : [{ name, shape, role: 'trainable', precision, probe: [], outputAxis }];
    const bodyAndHead = [...trainable('weight', [size - headSize]), ...trainable('weight.head', [headSize])];
    this.#tensors = [
      ...(init.shapes?.flatMap((shape, index) =>
        trainable(`weight.${String(index).padStart(4, '0')}`, shape, init.outputAxes?.[index] ?? undefined),
      ) ?? bodyAndHead),
      { name: 'count', shape: [1], role: 'buffer', precision: 'integer', probe: [] },
      { name: 'frozen', shape: [1], role: 'frozen', precision: 'float32', probe: [initial + 1] },
    ];
    const whole = modelLayoutOf(this.#tensors);
    const model = { ...whole, trainable: { ...whole.trainable, sliceSize: init.sliceSize } };
    this.#world = world;
    this.name = name;
    this.hasState = init.state !== undefined;
    this.weights = init.start?.slice() ?? new Float32Array(size).fill(initial);
    this.#measured = this.weights.subarray(-headSize);
    this.config = sidecarConfigOf(model, peers, init.name ?? null);
    this.sidecar = world.createSidecar(
      name,
      { disk: world.disk, chargedCosts: init.costs },
      {
        config: this.config,
        model,
        run: { name: 'test', peers, parameters: size },
        framework: 'test',
        launch: { name: init.name ?? null, script: init.script ?? 'test', step: init.step ?? 0 },
        broadcastsBuffers: init.broadcastsBuffers ?? true,
        isAccelerated: init.isAccelerated,
        shard: new OwnShard(shard),
        join: [init.join ?? []].flat().map((other) => `/simulated/${other}`),
        budget: init.budget ?? null,
        maxSteps: init.maxSteps ?? null,
        batchSize: init.batchSize ?? null,
        compression: planCompression(model.trainable, init.compression ?? {}),
        keepBest: init.keepsBest ? { name: 'loss', isGreaterBetter: false } : null,
        logBytes: init.logBytes ?? sidecarLimits(size).logBytes,
        streaming: init.streaming ?? sidecarLimits(size).streaming,
        state: init.state === undefined ? null : `/data/${init.state}`,
        emit: (event) => this.events.push(event),
      },
    );
    this.#store('start', this.weights);
    this.#store('constants', Float32Array.of(initial + 1));
  }

  static targetAt(index: number): number {
    return (index % TARGET_PERIOD) / TARGET_PERIOD - 0.5;
  }

  /** The root mean square distance from the target. */
  get error(): number {
    const squares = this.weights.reduce((sum, value, i) => sum + (value - SimulatedLoop.targetAt(i)) ** 2, 0);
    return Math.sqrt(squares / this.weights.length);
  }

  get warnings(): string[] {
    return this.events.flatMap((event) => (event.type === 'warning' ? [event.code] : []));
  }

  /** The steps per peer of the swarm with `maxSteps`, and this loop's own without. */
  get progress(): number {
    return this.sidecar.status.schedule?.progress.steps ?? this.steps;
  }

  get steps(): number {
    return this.sidecar.step + this.#unsyncedSteps;
  }

  /** The value of all initial weights that the peers have agreed on. */
  get initial(): number {
    return this.#load('start');
  }

  /** The value of the frozen tensor. */
  get constant(): number {
    return this.#load('constants');
  }

  async join(): Promise<void> {
    await this.sidecar.join();
    this.#next = this.sidecar.sync.plan;
    this.#downloadNext(null);
  }

  /** Takes steps toward the target, or calls `update` for each step instead. */
  async train(steps: number, update = () => this.#descend()): Promise<void> {
    for (let step = 0; step < steps; step++) {
      await this.#world.pass(this.#stepMs);
      const before = measuredEntries(this.#measured);
      update();
      this.orders = {};
      const size = relativeStep(before, measuredEntries(this.#measured));
      if (Number.isFinite(size)) this.#largestStep = Math.max(this.#largestStep, size);
      this.buffer[0]!++;
      this.#takenSteps++;
      while (this.#pending[0] !== undefined && this.#pending[0].due <= this.#takenSteps) this.#applyPending();
      this.#unsyncedSteps++;
      if (this.#stepsSinceLoad !== null) await this.#settle(++this.#stepsSinceLoad);
      else if (this.#unsyncedSteps >= this.#next.steps && this.#maySync) await this.#sync();
      else if (this.#next.partition !== null && this.#unsyncedSteps % this.#next.collectSteps === 0) {
        if (!this.#isAccelerated) this.#collect();
        else if (this.#pending.length === 0) this.#postpone(null);
      }
    }
  }

  /** Loads other weights. No sync may be pending. */
  load(weights: Float32Array): void {
    this.weights.set(weights);
    this.sidecar.loaded.upload(weights, 0);
    this.sidecar.beginLoad(this.#unsyncedSteps);
    this.#stepsSinceLoad = 0;
  }

  /** Trains for some more steps, finishes, and exits. */
  async finish(steps = 0, timeoutMs: number | null = null, sharesData = false): Promise<SidecarResult> {
    await this.train(steps);
    if (this.#stepsSinceLoad !== null) await this.#settle(null);
    const { best } = await this.sidecar.end(this.#unsyncedSteps, this.#untrained);
    for (const { correction, entries } of this.#pending) {
      if (correction !== null) this.sidecar.weights.takeBack(correction.change, correction.offset);
      for (const { chunk, pieces } of entries) this.sidecar.weights.takeBackEntries(entriesIn(chunk), pieces);
    }
    this.#upload();
    const { evaluation, tensors } = this.sidecar;
    const hasBest = best.length > 0;
    if (hasBest) this.#readModel(evaluation.region('best'));
    this.#store('buffers', hasBest ? Float32Array.from([...this.buffer, ...this.weights]) : this.buffer);
    const result = await this.sidecar.finish(timeoutMs, sharesData);
    if (result.report.model !== 'own') this.#download((offset, count) => this.sidecar.weights.final(offset, count));
    this.buffer[0] = this.#load('buffers');
    if (tensors.layouts.buffers.size > 1) tensors.regions.buffers!.content.readInto(asBytes(this.weights), 4);
    await this.sidecar.stop();
    return result;
  }

  async evaluate(score: () => Scores | Promise<Scores>, weight = 1, timeoutMs: number | null = null): Promise<Pooled> {
    const { evaluation } = this.sidecar;
    evaluation.prepare(this.#untrained);
    evaluation.region('replica').set(Buffer.concat([this.weights, this.buffer].map(asBytes)), 0);
    if (await this.sidecar.beginEvaluation(timeoutMs)) this.#readModel(evaluation.region('evaluated'));
    const scores = await score();
    this.#readModel(evaluation.region('replica'));
    return this.sidecar.pool(scores, weight, {
      steps: this.#unsyncedSteps,
      progress: Math.floor(this.progress),
      names: Object.keys(scores),
    });
  }

  async crash(): Promise<void> {
    this.#world.hub.cut(this.name);
    await this.sidecar.stop();
  }

  get #untrained(): UntrainedTensors {
    return { tensors: this.#tensors.slice(-2), changed: ['count'] };
  }

  #readModel(region: Spool): void {
    region.readInto(asBytes(this.weights), 0);
    region.readInto(asBytes(this.buffer), this.weights.byteLength);
  }

  #descend(): void {
    const { weights } = this;
    for (let first = 0; first < TARGET_PERIOD; first++) {
      const target = SimulatedLoop.targetAt(first);
      for (let i = first; i < weights.length; i += TARGET_PERIOD) weights[i]! += 0.2 * (target - weights[i]!);
    }
  }

  /** Whether the sidecar had announced the next sync before the one that is pending, if any. */
  get #maySync(): boolean {
    return this.#wasNextAnnounced || this.#pending.every(({ correction }) => correction === null);
  }

  async #sync(): Promise<void> {
    const { sync } = this.sidecar;
    const { partition } = this.#next;
    const isStreamed = (this.sidecar.activity.estimate?.plan.passRounds ?? 1) > 1;
    if (this.modes.at(-1) !== isStreamed) this.modes.push(isStreamed);
    this.#wasNextAnnounced = this.#next.later.length > 0;
    while (partition === null && this.#pending.length > 0) this.#applyPending();
    if (partition !== null && !this.#isAccelerated) this.#collect();
    if (this.#pauseMs !== undefined) await this.#world.pass(this.#pauseMs);
    const uploaded = this.#overlapsSync && partition && this.weights.slice(partition.low, partition.high);
    this.#upload(partition);
    await this.#commit();
    this.#downloadNext(partition);
    if (uploaded) this.#postpone(this.#restore(uploaded, partition.low));
    this.#next = sync.plan;
    if (this.#costs !== undefined) await this.#charge(this.#costs);
  }

  async #settle(steps: number | null): Promise<void> {
    if (!(await this.sidecar.pollLoad(steps))) return;
    this.#stepsSinceLoad = null;
    this.#next = this.sidecar.sync.plan;
    if (steps !== null) await this.#sync();
  }

  async #charge(streamCosts: StreamCosts): Promise<void> {
    this.#chargedMs = syncWorkMs(this.sidecar.activity, this.weights.length, streamCosts);
    await this.#world.pass(this.#chargedMs);
  }

  #takeStepSize(): number | null {
    const size = this.#largestStep;
    this.#largestStep = 0;
    return this.measuresSteps ? size : null;
  }

  /** Restores the weights that were uploaded, and returns their difference from the downloaded ones. */
  #restore(uploaded: Float32Array, offset: number): PendingChange['correction'] {
    const change = this.weights.slice(offset, offset + uploaded.length);
    addScaled(change, uploaded, -1);
    this.weights.set(uploaded, offset);
    return { offset, change };
  }

  #postpone(correction: PendingChange['correction']): void {
    const early = this.#isAccelerated ? this.#received(true) : [];
    const entries = Array.from(early, (pieces) => ({ chunk: collected.slice(), pieces }));
    this.#pending.push({ due: this.#takenSteps + (this.#isAccelerated ? 2 : 1), correction, entries });
  }

  #applyPending(): void {
    const { correction, entries } = this.#pending.shift()!;
    if (correction !== null) {
      const { offset, change } = correction;
      addScaled(this.weights.subarray(offset, offset + change.length), change, 1);
    }
    for (const { chunk, pieces } of entries) this.#addEntries(chunk, pieces);
  }

  #collect(): void {
    for (const pieces of this.#received(false)) this.#addEntries(collected, pieces);
  }

  /** Fills `collected` again and again, and yields its pieces. */
  *#received(isEarly: boolean): Generator<readonly SparsePiece[]> {
    for (let from: number | null = 0; from !== null;) {
      const { pieces, next }: Collected = runAtOnce(this.sidecar.sync.collect(entriesIn(collected), from, isEarly));
      if (pieces.length > 0) yield pieces;
      from = next;
    }
  }

  #addEntries(chunk: Float32Array, pieces: readonly SparsePiece[]): void {
    const { positions: indices, values } = entriesIn(chunk);
    let k = 0;
    for (const { tensor, count } of pieces) {
      const { offset } = this.config.layout.tensors[tensor]!;
      for (const end = k + count; k < end; k++) this.weights[offset + indices[k]!]! += values[k]!;
    }
  }

  #upload(range: Range | null = null): void {
    const { low, high } = range ?? { low: 0, high: this.weights.length };
    runAtOnce(this.sidecar.sync.upload(this.weights.subarray(low, high), low, this.#takeStepSize()));
  }

  async #commit(): Promise<void> {
    const blockedMs = this.#costs === undefined ? this.#pauseMs : (this.#pauseMs ?? 0) + this.#chargedMs;
    const synced = {
      steps: this.#unsyncedSteps,
      optimizer: this.#optimizer,
      gradient: [],
      blockedMs,
      waitedMs: this.#chargedMs,
    };
    this.sidecar.check();
    this.#unsyncedSteps = 0;
    if (await this.sidecar.sync.commit(synced)) this.onDiscarded();
    this.orders = this.sidecar.variates?.takeOrders() ?? {};
  }

  #downloadNext(range: Range | null): void {
    const values = this.weights.subarray(range?.low, range?.high);
    runAtOnce(this.sidecar.sync.download({ values, isCorrection: false }, range?.low ?? 0));
  }

  #download(read: (offset: number, count: number) => Float32Array): void {
    const [low, high] = [0, this.weights.length];
    for (let at = low; at < high; at += CHUNK_VALUES) this.weights.set(read(at, Math.min(CHUNK_VALUES, high - at)), at);
  }

  #store(region: RegionName, values: Float32Array): void {
    const writer = new RegionWriter(new MemorySpool());
    writer.append(asBytes(values));
    this.sidecar.tensors.regions[region] = writer.finish();
  }

  #load(region: RegionName): number {
    const value = new Float32Array(1);
    this.sidecar.tensors.regions[region]!.content.readInto(asBytes(value), 0);
    return value[0]!;
  }
}

/** Samples the weights as `measured_positions` of the Python clients does: in up to 128 runs of 16. */
function measuredEntries(weights: Float32Array): number[] {
  const entries: number[] = [];
  for (let run = 0; run < Math.min(128, weights.length / 4); run++) {
    const first = sampleIndex(run, weights.length);
    for (let k = 0; k < 16; k++) entries.push(weights[(first + k) % weights.length]!);
  }
  return entries;
}
