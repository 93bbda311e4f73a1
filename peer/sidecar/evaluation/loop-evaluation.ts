import { createHash } from 'node:crypto';
import { evaluationTopic, type Result, type Scores } from '../../../protocols/evaluation/messages.ts';
import type { Network } from '../../../protocols/network.ts';
import { fetchRegion } from '../../../protocols/tensors/tensor-fetch.ts';
import { manifestDigest } from '../../../src/run-identity.ts';
import { concatenate } from '../../../src/sum/tensor-layout.ts';
import { VersionVector } from '../../../src/sum/version-vector.ts';
import type { Clock } from '../../../src/support/clock.ts';
import { isFailure } from '../../../src/support/errors.ts';
import { firstNotified, Timeout } from '../../../src/support/notifier.ts';
import { runInSlices } from '../../../src/support/sliced-task.ts';
import { type CreateSpool, PIECE_BYTES, type Spool } from '../../../src/support/spool.ts';
import { MAX_PEERS, type SwarmConfig } from '../../../src/swarm-config.ts';
import type { Engine } from '../../engine/engine.ts';
import type { LoopWeights } from '../../sync/loop-weights.ts';
import type { StreamedReplica } from '../../sync/streamed-replica.ts';
import { type ModelLayout, type ModelTensor, sortedByName } from '../model-layout.ts';
import type { BestModelKeeper } from './best-model.ts';
import { type Meeting, type Patience, Rendezvous } from './rendezvous.ts';
import { writeWeightsAt } from './weights-at.ts';

/** By default, a peer waits for as long as it has trained since its last evaluation, and at least for this long. */
const MIN_PATIENCE_MS = 30_000;
const WORD_BYTES = 4;

export interface LoopEvaluationComponents {
  readonly network: Network;
  readonly clock: Clock;
  readonly createSpool: CreateSpool;
  readonly engine: Engine;
  readonly replica: StreamedReplica;
  readonly weights: LoopWeights;
  readonly pause: () => Promise<void>;
  readonly best: BestModelKeeper | null;
}

interface Current {
  readonly meeting: Meeting;
  readonly patience: Patience;
  /** Whether the loop has the model that the participants have agreed on. */
  readonly isAgreed: boolean;
}

/** Lends the loop the shared model for an evaluation, and pools its scores with those of the other peers. See README.md. */
export class LoopEvaluation {
  readonly #components: LoopEvaluationComponents;
  readonly #model: ModelLayout;
  readonly #rendezvous: Rendezvous;
  /** Each holds the trainable tensors, followed by the buffers. */
  readonly #spools: Partial<Record<'replica' | 'evaluated', Spool | undefined>> = {};
  #bufferTensors: readonly ModelTensor[] = [];
  #ownBuffers: Uint8Array = new Uint8Array(0);
  #current: Current | null = null;
  #resumedMs = 0;

  /** Subscribes to a topic, so it must be called before the network starts. */
  constructor(components: LoopEvaluationComponents, config: SwarmConfig, model: ModelLayout) {
    const topic = evaluationTopic(manifestDigest(config.manifest));
    this.#components = components;
    this.#model = model;
    this.#rendezvous = new Rendezvous({ ...components, node: components.engine.node }, topic);
  }

  /** See `BestModelKeeper.start`. */
  async start(startDigest: string): Promise<void> {
    await this.#components.best?.start(startDigest);
    this.#resumedMs = this.#components.clock.nowMs();
  }

  /** Returns the loop's own tensors, those to evaluate, or the best ones. */
  region(name: 'replica' | 'evaluated' | 'best'): Spool {
    const { best, createSpool } = this.#components;
    if (name === 'best') return best!.kept!.content;
    this.#spools[name] ??= createSpool();
    return this.#spools[name];
  }

  /** Takes the loop's tensors that are not trainable, and returns the names of those in the regions. */
  prepare(untrained: readonly ModelTensor[]): string[] {
    this.#bufferTensors = this.#buffersAmong(untrained);
    return this.#namesWith(this.#bufferTensors);
  }

  /** Like `prepare` for the `best` region, which may be empty. */
  namesOfBest(untrained: readonly ModelTensor[]): string[] {
    const [kept, buffers] = [this.#components.best?.kept, this.#buffersAmong(untrained)];
    return kept ? this.#namesWith(kept.bufferLayout === layoutDigest(buffers) ? buffers : []) : [];
  }

  /** Returns the buffers for the other participants, if they have this digest. */
  buffersWith(digest: string): Uint8Array | null {
    return sha256(this.#ownBuffers) === digest ? this.#ownBuffers : null;
  }

  /** Call after the loop has uploaded its `replica`. It waits for the other peers, and fills the `evaluated` region. */
  async begin(timeoutMs: number | null, signal: AbortSignal): Promise<void> {
    const { clock, engine, weights } = this.#components;
    const patience = { ms: timeoutMs ?? Math.max(MIN_PATIENCE_MS, clock.nowMs() - this.#resumedMs), signal };
    const at = WORD_BYTES * this.#model.trainable.size;
    this.#ownBuffers = this.region('replica').subarray(at, at + WORD_BYTES * concatenate(this.#bufferTensors).size);
    const digests = { layout: layoutDigest(this.#bufferTensors), values: sha256(this.#ownBuffers) };
    // The buffers of a compressed replica do not fit the shared weights.
    const rank = engine.node.shard.number + (weights.compressor === null ? 0 : MAX_PEERS);
    const meeting = await this.#rendezvous.meet(rank, digests, patience);
    // A lone peer syncs rarely, and its replica is the shared model.
    const isAlone = engine.node.members.live().length === 0;
    const hasWeights = isAlone
      ? this.#copyReplica()
      : await this.#writeWeights(new VersionVector(meeting.opening.vector), patience);
    const { layout, values } = meeting.opening.buffers;
    const buffers =
      layout !== digests.layout || values === digests.values ? this.#ownBuffers : await this.#fetch(meeting);
    this.region('evaluated').set(buffers ?? this.#ownBuffers, at);
    this.#current = { meeting, patience, isAgreed: hasWeights && buffers !== null };
  }

  /** Takes the loop's finite scores, and returns those of all participants. */
  async pool(scores: Scores, weight: number, progress: number): Promise<Result> {
    const { clock, engine, best } = this.#components;
    const { members, shard, reporter } = engine.node;
    const { meeting, patience, isAgreed } = this.#current!;
    const site = { shard: shard.number, weight: isAgreed ? weight : 0, loss: best?.lossOf(scores) ?? null };
    const result = await this.#rendezvous.pool({ progress, site, scores }, patience);
    if (weight > 0 && Object.keys(scores).length > 0 && !result.sites.some((each) => each.shard === site.shard)) {
      const cause = isAgreed ? 'its evaluation took too long' : 'it could not get the same model as the others in time';
      reporter.warn(
        'SCORES_LEFT_OUT',
        `the pooled scores lack this peer's, because ${cause}; pass a longer timeout on all peers`,
      );
    }
    if (best !== null && isAgreed) {
      const [before, content] = [best.kept, this.region('evaluated')];
      const model = { sites: result.sites, bufferLayout: layoutDigest(this.#bufferTensors), content };
      await best.consider(model, meeting.reports.size > members.live().length);
      if (best.kept !== before) this.#spools.evaluated = before?.content;
      if (result.sites.length > 0) best.warnIfEmpty(Object.keys(result.scores));
    }
    this.#resumedMs = clock.nowMs();
    return result;
  }

  #buffersAmong(untrained: readonly ModelTensor[]): ModelTensor[] {
    return sortedByName(untrained.filter(({ name }) => this.#model.smallBuffers.has(name)));
  }

  #namesWith(buffers: readonly ModelTensor[]): string[] {
    return [...this.#model.trainable.tensors, ...buffers].map(({ name }) => name);
  }

  #copyReplica(): true {
    const replica = this.region('replica');
    for (let at = 0; at < replica.length; at += PIECE_BYTES)
      this.region('evaluated').set(replica.subarray(at, at + PIECE_BYTES), at);
    return true;
  }

  async #writeWeights(vector: VersionVector, { ms, signal }: Patience): Promise<boolean> {
    const { clock, engine, replica: host, weights, pause } = this.#components;
    const { replica } = host.core;
    const timeout = new Timeout(clock, ms);
    while (!replica.sum.vector.covers(vector) && !timeout.hasElapsed && !signal.aborted)
      await firstNotified([engine.rounds.changes, timeout], signal);
    timeout.cancel();
    signal.throwIfAborted();
    const source = { replica, weights, log: engine.node.exchange.log, layout: this.#model.trainable };
    return host.mutex.run(() => runInSlices(writeWeightsAt(source, vector, this.region('evaluated')), pause));
  }

  /** Returns the leader's buffers, or null if it cannot be reached. */
  async #fetch({ leader, opening }: Meeting): Promise<Uint8Array | null> {
    const { network, engine } = this.#components;
    const into = new Uint8Array(this.#ownBuffers.length);
    const request = { source: leader, digest: opening.buffers.values, bytes: into.length, into };
    try {
      if (!network.connected.has(leader)) await network.dial(engine.node.members.get(leader)?.status?.addresses ?? []);
      await fetchRegion(this.#components, { ...request, region: 'buffers' });
      return into;
    } catch (error) {
      if (!isFailure(error)) throw error;
      return null;
    }
  }
}

function layoutDigest(tensors: readonly ModelTensor[]): string {
  return sha256(JSON.stringify(tensors.map(({ name, shape }) => [name, shape])));
}

function sha256(content: string | Uint8Array): string {
  return createHash('sha256').update(content).digest('hex');
}
