import { tmpdir } from 'node:os';
import { modelLayoutOf } from '../loop/sidecar/model-layout.ts';
import { sidecarConfigOf } from '../loop/sidecar/sidecar-config.ts';
import { AccumulatorHost } from '../peer/accumulator/accumulator-host.ts';
import { RegionWriter } from '../peer/accumulator/region.ts';
import type { ArrivedFrame } from '../peer/accumulator/update-frames.ts';
import type { EntrySums } from '../peer/accumulator/update-queue.ts';
import type { Collected } from '../peer/accumulator/vectors/collect-entries.ts';
import { CHUNK_VALUES, createChunk, ReplicaWeights } from '../peer/accumulator/vectors/replica-weights.ts';
import { UpdateEncoder } from '../peer/accumulator/vectors/update-encoder.ts';
import { LearningRule } from '../peer/sync/rule/learning-rule.ts';
import { MAX_BATCH_BYTES } from '../protocols/updates/constants.ts';
import { allocateFloats, inlinePool } from '../src/kernels/job-pool.ts';
import { partitionRange } from '../src/sum/delta.ts';
import { Identity } from '../src/sum/identity.ts';
import { batchesOf } from '../src/support/batches.ts';
import { asBytes } from '../src/support/bytes.ts';
import { seededRandom } from '../src/support/random.ts';
import { runInSlices, type SlicedTask } from '../src/support/sliced-task.ts';
import { FileSpool } from '../src/system/file-spool.ts';
import { systemClock } from '../src/system/system-clock.ts';

const PARTITIONS = 12;
const TENSOR_SIZE = 1_000_000;
const COLUMNS = 1_000;

const run = <T>(task: SlicedTask<T>) => runInSlices(task, () => undefined);

/** A sidecar's work on partitions and updates, without a loop or a network. Its steps are noise. */
export class ReplayedSidecar {
  readonly host: AccumulatorHost;
  readonly #encoder: UpdateEncoder;
  readonly #weights: ReplicaWeights;
  readonly #rule: LearningRule;
  readonly #size: number;
  readonly #updates: number;
  readonly #random;
  readonly #noise: Float32Array;
  readonly #stage: Float32Array;
  readonly #entries: EntrySums;

  static modelOf(parameters: number, tensorSize: number) {
    const model = modelLayoutOf(
      Array.from({ length: Math.ceil(parameters / tensorSize) }, (_, index) => ({
        name: `weight.${index}`,
        shape: [Math.ceil(Math.min(parameters, tensorSize) / COLUMNS), COLUMNS],
        role: 'trainable',
        precision: 'float32',
        probe: [],
      })),
    );
    return { layout: model.trainable, config: sidecarConfigOf(model, 2, null) };
  }

  constructor(name: string, parameters: number, pool = inlinePool, tensorSize = TENSOR_SIZE) {
    const { layout, config } = ReplayedSidecar.modelOf(parameters, tensorSize);
    const createSpool = () => new FileSpool(tmpdir());
    const nothing = async () => {};
    const random = seededRandom(name);
    const start = async () => ({ backend: 'replay', shardSamples: 0, testSamples: 0, dataDigest: null });
    this.host = new AccumulatorHost(
      { clock: systemClock, createSpool, pool, pause: nothing, client: { start } },
      { config, origin: new Identity(name, () => 1n).origin },
    );
    this.#encoder = new UpdateEncoder({ host: this.host, pool, clock: systemClock, random }, config);
    const writer = new RegionWriter(createSpool());
    for (let at = 0; at < layout.size; at += CHUNK_VALUES) writer.append(asBytes(createChunk()));
    const initial = writer.finish();
    this.#weights = new ReplicaWeights(
      { accumulator: this.host.accumulator, pool, start: () => initial },
      layout,
      null,
    );
    this.#rule = new LearningRule(layout, this.#weights);
    this.host.addListener({
      gridsIn: (range) => this.#rule.gridsIn(range),
      onPublished: (delta) => this.#rule.published(delta),
      onReceived: (delta) => {
        this.#rule.received(delta);
        this.#weights.queue.add(delta);
      },
    });
    this.#size = layout.size;
    this.#updates = Math.ceil(config.exchange.partitions / PARTITIONS);
    this.#stage = allocateFloats(pool, Math.ceil(layout.size / PARTITIONS));
    const room = Math.max(CHUNK_VALUES, this.#stage.length);
    this.#entries = {
      positions: new Uint32Array(allocateFloats(pool, room).buffer),
      values: allocateFloats(pool, room),
    };
    this.#random = random;
    this.#noise = allocateFloats(pool, this.#stage.length + CHUNK_VALUES);
    for (let i = 0; i < this.#noise.length; i++) this.#noise[i] = 1e-3 * random.normal();
  }

  /** Syncs each partition once, and returns the frames of each. `arriving` has those of the other peers, in that form. */
  async pass(rate: number, arriving: readonly (readonly ArrivedFrame[][])[] = []): Promise<ArrivedFrame[][]> {
    const rounds: ArrivedFrame[][] = [];
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const range = partitionRange(partition, PARTITIONS, this.#size);
      const arrived = Promise.all(arriving.map((sender) => this.#validate(sender[partition]!)));
      const historyOf = () => ({ isJump: false, isFirst: false, holdsEdit: false });
      const members = Math.max(2, 1 + arriving.length);
      this.#rule.beginSync({
        range,
        members,
        effectivePeers: members,
        rate,
        inFlight: 0,
        weight: 1,
        conflict: 0,
        oscillation: 0,
        receivedPasses: 0,
        isStalled: false,
        soloFactor: null,
        finalOthers: null,
        historyOf,
      });
      const [shift, count] = [Math.floor(this.#random.uniform() * CHUNK_VALUES), range.high - range.low];
      await run(this.#rule.upload(this.#noise.subarray(shift, shift + count), range.low));
      rounds.push(await this.#publish(partition, rate));
      await this.host.absorb((await arrived).flat());
      for (let from: number | null = 0; from !== null;) {
        const { next }: Collected = await run(this.#weights.collect(this.#entries, [{ low: from, high: this.#size }]));
        from = next;
      }
      await run(this.#rule.handOut(range, { values: this.#stage.subarray(0, count), isCorrection: true }));
    }
    return rounds;
  }

  async #publish(partition: number, rate: number): Promise<ArrivedFrame[]> {
    const partitions = PARTITIONS * this.#updates;
    const parts = Array.from({ length: this.#updates }, (_, index) => ({
      partition: partition * this.#updates + index,
      partitions,
      samples: 0,
    }));
    const frames: ArrivedFrame[] = [];
    for (const batch of batchesOf(parts, this.host.width)) {
      const updates = await Promise.all(batch.map((part) => this.#encoder.encode(part, { rate, isStreamed: true })));
      for (const { bytes } of await this.host.publish(updates))
        frames.push({ origin: this.host.accumulator.origin, bytes });
    }
    return frames;
  }

  /** Like a feed, decodes one message at a time while the sync goes on. */
  async #validate(frames: readonly ArrivedFrame[]): Promise<ArrivedFrame[]> {
    const entries: ArrivedFrame[] = [];
    const framesPerMessage = Math.max(1, Math.floor(MAX_BATCH_BYTES / frames[0]!.bytes.length));
    for (const message of batchesOf(frames, framesPerMessage)) {
      await Promise.all(message.map(({ bytes }) => this.host.prepareFrame?.(bytes)));
      for (const { origin, bytes } of message) entries.push(this.host.read(origin, bytes, Date.now()).entry);
    }
    return entries;
  }
}
