import { tmpdir } from 'node:os';
import { UNDESCRIBED_LEARNER } from '../../peer/learner/learner-host.ts';
import { FileSpool } from '../../peer/machine/file-spool.ts';
import { type StreamCosts, streamCodingCost } from '../../peer/planner/round-plan.ts';
import type { ArrivedFrame } from '../../peer/replica/replica-host.ts';
import { modelLayoutOf } from '../../peer/sidecar/model-layout.ts';
import { sidecarConfigOf } from '../../peer/sidecar/sidecar-config.ts';
import { CHUNK_VALUES, createChunk, LoopWeights } from '../../peer/sync/loop-weights.ts';
import { bytesOf, RegionWriter } from '../../peer/sync/region.ts';
import { LearningRule } from '../../peer/sync/rule/learning-rule.ts';
import { type CodingThreads, StreamedReplica } from '../../peer/sync/streamed-replica.ts';
import { partitionRange, type Range } from '../../src/sum/delta.ts';
import { Identity } from '../../src/sum/identity.ts';
import { seededRandom } from '../../src/support/random.ts';
import { systemClock } from '../../src/support/system-clock.ts';

const PARTITIONS = 12;
const TENSOR_SIZE = 1_000_000;
const COLUMNS = 1_000;

/** A sidecar's work on partitions and updates, without a loop or a network. Its steps are noise. */
export class ReplayedSidecar {
  readonly replica: StreamedReplica;
  readonly #weights: LoopWeights;
  readonly #rule: LearningRule;
  readonly #size: number;
  readonly #updates: number;
  readonly #hasThreads: boolean;
  readonly #random;
  readonly #noise: Float32Array;
  readonly #chunk = createChunk();

  static modelOf(parameters: number) {
    const model = modelLayoutOf(
      Array.from({ length: Math.ceil(parameters / TENSOR_SIZE) }, (_, index) => ({
        name: `weight.${index}`,
        shape: [Math.ceil(Math.min(parameters, TENSOR_SIZE) / COLUMNS), COLUMNS],
        role: 'trainable',
        precision: 'float32',
        probe: [],
      })),
    );
    return { layout: model.trainable, config: sidecarConfigOf(model, 2, null) };
  }

  constructor(name: string, parameters: number, threads: CodingThreads | null = null) {
    const { layout, config } = ReplayedSidecar.modelOf(parameters);
    const createSpool = () => new FileSpool(tmpdir());
    const nothing = async () => {};
    const random = seededRandom(name);
    this.replica = new StreamedReplica(
      { clock: systemClock, createSpool, threads, pause: nothing, client: { start: async () => UNDESCRIBED_LEARNER } },
      { config, origin: new Identity(name, () => 1n).origin, random },
    );
    const writer = new RegionWriter(createSpool());
    for (let at = 0; at < layout.size; at += CHUNK_VALUES) writer.append(bytesOf(this.#chunk));
    const start = writer.finish();
    this.#weights = new LoopWeights(layout, this.replica.core.replica, () => start, null);
    this.#rule = new LearningRule(layout, this.#weights);
    this.replica.core.onPublished = (delta) => this.#rule.published(delta);
    this.#size = layout.size;
    this.#updates = Math.ceil(config.exchange.partitions / PARTITIONS);
    this.#hasThreads = threads !== null;
    this.#random = random;
    this.#noise = Float32Array.from({ length: 2 * CHUNK_VALUES }, () => 1e-3 * random.normal());
  }

  /** Syncs each partition once, and returns the frames of each. `arriving` has those of the other peers, in that form. */
  async pass(rate: number, arriving: readonly (readonly ArrivedFrame[][])[] = []): Promise<ArrivedFrame[][]> {
    const rounds: ArrivedFrame[][] = [];
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const range = partitionRange(partition, PARTITIONS, this.#size);
      const historyOf = () => ({ steps: PARTITIONS, isJump: false, isFirst: false, holdsEdit: false });
      const members = Math.max(2, 1 + arriving.length);
      this.#rule.beginSync({
        range,
        members,
        rate,
        takenSteps: 1000,
        inFlight: 0,
        weight: 1,
        conflict: 0,
        swing: 0,
        receivedPasses: 0,
        isStalled: false,
        trainsAlone: false,
        finalOthers: null,
        historyOf,
      });
      for (const { low, high } of chunksOf(range)) {
        const shift = Math.floor(this.#random.uniform() * CHUNK_VALUES);
        this.#rule.upload(this.#noise.subarray(shift, shift + high - low), low);
      }
      const [frames] = await Promise.all([
        this.#publish(partition, rate, 1 + arriving.length),
        ...arriving.map((sender) => this.#receive(sender[partition]!)),
      ]);
      for (let from: number | null = 0; from !== null; )
        from = this.#weights.collect(this.#chunk, [{ low: from, high: this.#size }]).next;
      for (const { low, high } of chunksOf(range)) this.#rule.handOut(low, high - low);
      rounds.push(frames);
    }
    return rounds;
  }

  async #publish(partition: number, rate: number, peers: number): Promise<ArrivedFrame[]> {
    const partitions = PARTITIONS * this.#updates;
    const indices = Array.from({ length: this.#updates }, (_, index) => partition * this.#updates + index);
    const stream = { ranges: indices.map((index) => partitionRange(index, partitions, this.#size)) };
    const setting = { localSteps: 1, partitions, density: 1, rate, stream };
    const conditions = { members: peers, swarmSamples: 0, ownSamples: 0, delayRounds: 1, setting };
    const frames: ArrivedFrame[] = [];
    for (const index of indices) {
      const { frame } = await this.replica.publish(conditions, index);
      frames.push({ origin: this.replica.core.replica.origin, bytes: frame!.bytes });
    }
    return frames;
  }

  async #receive(frames: readonly ArrivedFrame[]): Promise<void> {
    this.replica.core.onReceived = (delta) => {
      this.#rule.received(delta);
      this.#weights.queue.add(delta);
    };
    for (const { origin, bytes } of frames) {
      if (this.#hasThreads) await this.replica.decoded.prepare(bytes);
      await this.replica.absorb([this.replica.read(origin, bytes, Date.now()).entry]);
    }
  }
}

/** Measures a sidecar on this machine, from passes at two rates with one other peer. */
export async function measureStreamCosts(parameters: number): Promise<StreamCosts> {
  const [sender, receiver] = ['sender', 'receiver'].map((name) => new ReplayedSidecar(name, parameters));
  const passAt = async (rate: number) => {
    const times: number[] = [];
    while (times.length < 5) {
      const frames = await sender!.pass(rate);
      const startMs = performance.now();
      await receiver!.pass(rate, [frames]);
      times.push(performance.now() - startMs);
    }
    return { ms: times.sort((a, b) => a - b)[2]!, coding: 2 * streamCodingCost(rate) - streamCodingCost(0) };
  };
  const [dense, sparse] = [await passAt(1.25), await passAt(0.2)];
  const encodingMs = Math.max(0, (dense.ms - sparse.ms) / (dense.coding - sparse.coding));
  return { copyMs: sparse.ms - encodingMs * sparse.coding, encodingMs };
}

function* chunksOf({ low, high }: Range): Generator<Range> {
  for (let at = low; at < high; at += CHUNK_VALUES) yield { low: at, high: Math.min(high, at + CHUNK_VALUES) };
}
