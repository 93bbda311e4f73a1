import type { AccumulatorHost } from '../../../peer/accumulator/accumulator-host.ts';
import type { Region } from '../../../peer/accumulator/region.ts';
import type { ReplicaWeights } from '../../../peer/accumulator/vectors/replica-weights.ts';
import type { Engine } from '../../../peer/engine/engine.ts';
import { evaluationTopic, type Result, type Scores, type Site } from '../../../protocols/evaluation/messages.ts';
import type { NetworkAndClock } from '../../../protocols/network.ts';
import { fetchRegion } from '../../../protocols/tensors/tensor-fetch.ts';
import { manifestDigest } from '../../../src/config/run-identity.ts';
import { MAX_PEERS, type SwarmConfig } from '../../../src/config/swarm-config.ts';
import { VersionVector } from '../../../src/sum/version-vector.ts';
import { isFailure } from '../../../src/support/errors.ts';
import { rejectOnAbort } from '../../../src/support/linked-abort.ts';
import { firstNotified, Timeout } from '../../../src/support/notifier.ts';
import { runInSlices } from '../../../src/support/sliced-task.ts';
import { type CreateSpool, type ReadableBytes, type Spool, sectionOf } from '../../../src/support/spool.ts';
import type { ModelLayout, ModelTensor } from '../model-layout.ts';
import type { BestModelKeeper } from './best-model.ts';
import { lossOf } from './pooling.ts';
import { type Meeting, type Patience, Rendezvous } from './rendezvous.ts';
import {
  type Restoration,
  restorationOf,
  type ScoredTensors,
  scoredTensorsOf,
  type UntrainedTensors,
} from './scored-tensors.ts';
import {
  byteLengthOf,
  copyParts,
  lookupIn,
  type PackedTensors,
  packTensors,
  type StoredTensors,
  specsOf,
  unpackTensors,
} from './stored-tensors.ts';
import { writeWeightsAt } from './weights-at.ts';

/** By default, a peer waits for as long as it has trained since its last evaluation, and at least for this long. */
const MIN_PATIENCE_MS = 30_000;
/** Another peer's untrained tensors may take this many times the size of this peer's model, plus this many bytes. */
const MAX_FETCHED = { models: 4, bytes: 2 ** 25 };

export interface LoopEvaluationComponents extends NetworkAndClock {
  readonly createSpool: CreateSpool;
  readonly engine: Engine;
  readonly accumulator: AccumulatorHost;
  readonly weights: ReplicaWeights;
  readonly pause: () => Promise<void>;
  readonly best: BestModelKeeper | null;
  /** Returns the initial values of the frozen tensors, unless they are too large to keep. */
  readonly constants: () => Region | undefined;
}

/** What a loop learns from an evaluation. */
export interface Pooled extends Pick<Result, 'progress' | 'sites' | 'scores'> {
  readonly isInterrupted: boolean;
  /** See `BestModelKeeper.cappedScore`. A trainer chooses its checkpoints by it. */
  readonly cappedScore: number | null;
  /** Whether the sites or the scored tensors have changed, so that a trainer has to forget its best score. */
  readonly resetsBest: boolean;
}

/** The first three hold the trainable tensors, followed by the others. The last two hold `PackedTensors`. */
type SpoolName = 'replica' | 'evaluated' | 'best' | 'offered' | 'fetched';

interface Current {
  readonly patience: Patience;
  /** Whether the loop has the model that the participants have agreed on. */
  readonly isAgreed: boolean;
}

/** Lends the loop the shared model for an evaluation, and pools its scores with those of the other peers. See README.md. */
export class LoopEvaluation {
  readonly #components: LoopEvaluationComponents;
  readonly #model: ModelLayout;
  readonly #rendezvous: Rendezvous;
  readonly #spools: Partial<Record<SpoolName, Spool | undefined>> = {};
  #scored: ScoredTensors = { shared: [], local: [] };
  /** The shared tensors of this peer, as the other participants fetch them. */
  #offered: PackedTensors | null = null;
  #interruption = new AbortController();
  #current: Current | null = null;
  #resumedMs = 0;
  /** Whether the best model has been forgotten since the last one was kept. */
  #hasForgottenBest = false;

  constructor(components: LoopEvaluationComponents, config: SwarmConfig, model: ModelLayout) {
    const topic = evaluationTopic(manifestDigest(config.manifest));
    this.#components = components;
    this.#model = model;
    this.#rendezvous = new Rendezvous(
      { ...components, node: components.engine.node },
      topic,
      components.best?.criterion ?? null,
    );
  }

  /** Subscribes to the topic. Call it before the network starts. */
  subscribe(): void {
    this.#rendezvous.subscribe();
  }

  /** See `BestModelKeeper.start`. */
  async start(startDigest: string): Promise<void> {
    await this.#components.best?.start(startDigest);
    this.#resumedMs = this.#components.clock.nowMs();
  }

  /** Returns a temporary file, which every evaluation reuses. */
  region(name: SpoolName): Spool {
    this.#spools[name] ??= this.#components.createSpool();
    return this.#spools[name];
  }

  /** Returns the names of the tensors to exchange for the evaluated ones, and of the `local` ones to upload after those. */
  prepare(untrained: UntrainedTensors): { names: string[]; local: string[] } {
    this.#restoration(untrained);
    const { shared, local } = scoredTensorsOf(untrained, this.#model);
    const namesOf = (tensors: readonly ModelTensor[]) => tensors.map(({ name }) => name);
    this.#scored = { shared, local };
    this.#interruption = new AbortController();
    return { names: namesOf([...this.#model.trainable.tensors, ...shared]), local: namesOf(local) };
  }

  /** Ends the waits of the current evaluation. */
  interrupt(): void {
    this.#interruption.abort();
  }

  /** Fills the `best` region with the kept model, and returns the names of its tensors, or none. */
  async restore(untrained: UntrainedTensors): Promise<readonly string[]> {
    const restoration = this.#restoration(untrained);
    if (restoration === null) return [];
    // Reusing the replica's file saves the disk space of one model.
    this.#spools.best = this.#spools.replica;
    await runInSlices(copyParts(restoration.parts, this.region('best')), this.#components.pause);
    return restoration.names;
  }

  /** Forgets a kept model that cannot be restored whole, because a mixture with later tensors was never scored. */
  #restoration(untrained: UntrainedTensors): Restoration | null {
    const { best, constants } = this.#components;
    if (!best?.kept) return null;
    const restoration = restorationOf(best.kept, untrained, this.#model, constants());
    if (restoration === null) {
      best.forget();
      this.#hasForgottenBest = true;
    }
    return restoration;
  }

  /** Returns the shared tensors for the other participants, if they have this digest. */
  buffersWith(digest: string): ReadableBytes | null {
    return this.#offered?.digest === digest ? this.#offered.content : null;
  }

  /**
   * Call after the loop has uploaded its `replica`. It waits for the other peers, and fills the `evaluated` region. Returns
   * false if it was interrupted.
   */
  async begin(timeoutMs: number | null, stop: AbortSignal): Promise<boolean> {
    const ms = timeoutMs ?? Math.max(MIN_PATIENCE_MS, this.#components.clock.nowMs() - this.#resumedMs);
    const patience = { ms, signal: AbortSignal.any([stop, this.#interruption.signal]) };
    const isAgreed = await this.#unlessInterrupted(this.#meet(patience));
    this.#current = isAgreed === null ? null : { patience, isAgreed };
    return this.#current !== null;
  }

  /**
   * Takes the loop's finite scores, and returns those of all participants. Throws CONFIG_INVALID.
   *
   * @param names The names of all its scores. See `BestModelKeeper.checkNames`.
   */
  async pool(own: Scores, weight: number, ownProgress: number, names: readonly string[]): Promise<Pooled> {
    const { clock, engine, best } = this.#components;
    const { patience, isAgreed = false } = this.#current ?? {};
    const { criterion } = this.#rendezvous;
    const site = {
      shard: engine.node.shard.number,
      weight: isAgreed ? weight : 0,
      loss: criterion && lossOf(own, criterion),
    };
    const report = { progress: ownProgress, site, scores: own };
    const result = patience && (await this.#unlessInterrupted(this.#rendezvous.pool(report, patience)));
    const { progress = ownProgress, sites = [], scores = {} } = result ?? {};
    if (result && weight > 0 && Object.keys(own).length > 0 && !sites.some(({ shard }) => shard === site.shard)) {
      const cause = isAgreed ? 'its evaluation took too long' : 'it could not get the same model as the others in time';
      const hint = 'pass a longer timeout on all peers';
      engine.node.reporter.warn('SCORES_LEFT_OUT', `the pooled scores lack this peer's, because ${cause}; ${hint}`);
    }
    const before = best?.kept;
    const resetsBest = best !== null && isAgreed && (await this.#offerTo(best, sites));
    best?.checkNames(names);
    this.#resumedMs = clock.nowMs();
    return {
      progress,
      sites,
      scores,
      isInterrupted: !result,
      cappedScore: best?.cappedScore(scores, best.kept !== before) ?? null,
      resetsBest,
    };
  }

  /** Returns whether the `evaluated` region holds the model that the participants have agreed on. */
  async #meet(patience: Patience): Promise<boolean> {
    const { engine, weights, pause } = this.#components;
    const { shared, local } = this.#scored;
    const [replica, evaluated] = [this.region('replica'), this.region('evaluated')];
    const at = byteLengthOf(this.#model.trainable.tensors);
    const own = { tensors: shared, content: sectionOf(replica, at, at + byteLengthOf(shared)) };
    this.#offered = await runInSlices(packTensors(own, this.region('offered')), pause);
    const buffers = { digest: this.#offered.digest, bytes: this.#offered.content.length };
    // The buffers of a compressed replica do not fit the shared weights.
    const rank = engine.node.shard.number + (weights.compressor === null ? 0 : MAX_PEERS);
    patience.signal.throwIfAborted();
    const meeting = await this.#rendezvous.meet(rank, buffers, patience);
    // A lone peer syncs rarely, and its replica is the shared model.
    const isAlone = engine.node.members.live().length === 0;
    if (isAlone) await runInSlices(copyParts([sectionOf(replica, 0, at)], evaluated), pause);
    const hasWeights = isAlone || (await this.#writeWeights(new VersionVector(meeting.opening.vector), patience));
    const hasAgreed = shared.length === 0 || meeting.opening.buffers.digest === buffers.digest;
    const agreed = hasAgreed ? own : await Promise.race([this.#fetch(meeting), rejectOnAbort(patience.signal)]);
    const untrained = [...shared, ...local];
    const find = lookupIn(agreed ?? own, { tensors: untrained, content: sectionOf(replica, at, replica.length) });
    await runInSlices(
      copyParts(
        untrained.map((tensor) => find(tensor)!),
        evaluated,
        at,
      ),
      pause,
    );
    return hasWeights && agreed !== null;
  }

  /** See `BestModelKeeper.consider`. */
  async #offerTo(best: BestModelKeeper, sites: readonly Site[]): Promise<boolean> {
    const before = best.kept;
    const untrained = specsOf([...this.#scored.shared, ...this.#scored.local]);
    const hasOtherSites = await best.consider({ sites, untrained, content: this.region('evaluated') });
    if (best.kept === before) return false;
    this.#spools.evaluated = before?.content;
    const resetsBest = hasOtherSites || this.#hasForgottenBest;
    this.#hasForgottenBest = false;
    return resetsBest;
  }

  #unlessInterrupted<T>(wait: Promise<T>): Promise<T | null> {
    return wait.catch((error) => (error === this.#interruption.signal.reason ? null : Promise.reject(error)));
  }

  async #writeWeights(vector: VersionVector, { ms, signal }: Patience): Promise<boolean> {
    const { clock, engine, accumulator: host, weights, pause } = this.#components;
    const { accumulator } = host;
    using timeout = new Timeout(clock, ms);
    while (!accumulator.sum.vector.covers(vector) && !timeout.hasElapsed && !signal.aborted)
      await firstNotified([engine.rounds.changes, timeout], signal);
    signal.throwIfAborted();
    const source = { accumulator, weights, log: engine.node.exchange.log, layout: this.#model.trainable };
    return host.mutex(() => runInSlices(writeWeightsAt(source, vector, this.region('evaluated')), pause));
  }

  /** Returns the leader's shared tensors, or null if they cannot be had. */
  async #fetch({ leader, opening }: Meeting): Promise<StoredTensors | null> {
    const { network, engine } = this.#components;
    const { trainable, constants } = this.#model;
    const ownBytes = byteLengthOf([...trainable.tensors, ...constants.tensors, ...this.#scored.shared]);
    if (opening.buffers.bytes > MAX_FETCHED.models * ownBytes + MAX_FETCHED.bytes) return null;
    const into = this.region('fetched');
    try {
      if (!network.connected.has(leader)) await network.dial(engine.node.members.get(leader)?.status?.addresses ?? []);
      await fetchRegion(this.#components, { ...opening.buffers, source: leader, region: 'buffers', into });
      return unpackTensors(sectionOf(into, 0, opening.buffers.bytes));
    } catch (error) {
      if (!isFailure(error)) throw error;
      return null;
    }
  }
}
