import type { SwarmNode } from '../../../peer/engine/swarm-node.ts';
import type { Member } from '../../../peer/membership/member.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import { configError, type MurmurError } from '../../../src/support/errors.ts';
import { BatchSketch } from './batch-sketch.ts';
import { differenceOf, type SplitData } from './data-check.ts';

/**
 * What only a client can see of its loop: that the first batch came from a loader which nobody has split, that an
 * optimizer has stepped on the model, that one has stepped on a copy of it, or that it splits data that all peers have.
 */
export const observations = ['unsplit-loader', 'model-optimizer', 'copy-optimizer', 'shared-data'] as const;
export type Observation = (typeof observations)[number];

/** A shorter run may end before its warm-up has changed any weight. */
const MIN_IDLE_STEPS = 32;

/** Detects the mistakes of a loop that make its training useless or wrong. They end this peer's run. */
export class Mistakes {
  readonly sketch = new BatchSketch();
  data: SplitData | undefined;
  readonly #node: SwarmNode;
  readonly #observed = new Set<Observation>();
  /** The peers whose data this one must have. Those that join later check their own, and so cannot end its run. */
  #elders: ReadonlySet<PeerName> = new Set();
  #found: MurmurError | null = null;
  /** Whether the sketch is that of a counted step, and not of an edit. */
  #hasStepped = false;
  #hasUncountedChange = false;
  #hasWarnedOfSteps = false;

  constructor(node: SwarmNode) {
    this.#node = node;
  }

  /** Throws CONFIG_INVALID if a mistake has been found. */
  check(): void {
    if (this.#found !== null) throw this.#found;
  }

  onJoined(elders: readonly PeerName[]): void {
    this.#elders = new Set(elders);
  }

  observe(observation: Observation): void {
    this.#observed.add(observation);
  }

  hasObserved(observation: Observation): boolean {
    return this.#observed.has(observation);
  }

  /** Announces the data that the loop has split. Throws CONFIG_INVALID if another peer is known to have other data. */
  setData(data: SplitData): void {
    this.data = data;
    this.#announce();
    this.check();
  }

  /** See `BatchSketch.endSync`. A new sketch is announced at once, because a short run may not send another status. */
  endSync(gradient: readonly number[], isNormalized: boolean, steps: number): void {
    if (this.sketch.values !== null) return;
    this.#hasStepped = steps > 0;
    this.sketch.endSync(gradient, isNormalized && this.#hasStepped);
    if (this.sketch.values !== null) this.#announce();
  }

  /** Call after each status message. */
  compareWith(member: Member): void {
    // This may be an earlier process of this peer.
    if (!member.live && member.status?.shard === this.#node.shard.number) return;
    this.#compareData(member);
    this.#compareSteps(member);
  }

  /** Call if the weights have changed in a run without steps. `checkAtEnd` decides whether that was training. */
  onUncountedChange(): void {
    this.#hasUncountedChange = true;
  }

  /** Call if the loop has never changed its weights. Throws CONFIG_INVALID if it has trained others instead. */
  onUnchanged(isSumZero: boolean): void {
    const { members, metrics } = this.#node;
    // A loop may take empty steps to follow peers that train, or that load weights.
    const isUntrained = isSumZero && [...members.all()].every(({ status }) => !status?.loop?.sketch);
    const hasIdled = isUntrained && metrics.counters.localSteps >= MIN_IDLE_STEPS;
    if (this.#observed.has('model-optimizer') || !(hasIdled || this.#observed.has('copy-optimizer'))) return;
    const problem = 'the loop has trained, but never changed the weights that it passed to join';
    throw configError('model', problem, 'train that model itself, not a copy or a new one');
  }

  /** Call once all peers have finished. Throws CONFIG_INVALID. Peers without steps may all have loaded one checkpoint. */
  checkAtEnd(): void {
    this.check();
    if (!this.#hasUncountedChange || this.sketch.values === null) return;
    const others = [...this.#node.members.all()].filter(({ status }) => status?.loop?.final || status?.published);
    if (others.every(({ status }) => status!.loop?.sketch && this.sketch.resembles(status!.loop.sketch))) return;
    const problem = 'the weights changed without a counted step, so the peers have trained apart';
    throw configError('model', problem, 'call swarm.step() after each update of the weights');
  }

  #announce(): void {
    this.#node.announce();
    // A peer that has seen the mistake first may have left already.
    for (const member of this.#node.members.all()) this.compareWith(member);
  }

  #compareData({ name, status }: Member): void {
    const theirs = status?.loop?.data;
    const difference = this.data && theirs && differenceOf(this.data, theirs);
    if (!difference || !this.#elders.has(name)) return;
    const problem = `shard ${status!.shard} splits other data than this peer: ${difference}`;
    const hint =
      'use the same seeds on all peers, also for augmentation, sort file lists and sets of labels, or do not split data that is private to a peer';
    this.#found ??= configError('data', problem, hint);
  }

  /** Equal first steps alone prove nothing: the loop may use all data in each step, or have begun with a dummy batch. */
  #compareSteps({ status }: Member): void {
    const theirs = status?.loop?.sketch;
    if (!theirs || !this.#hasStepped || !this.sketch.matches(theirs)) return;
    const other = `shard ${status!.shard}`;
    if (this.#observed.has('unsplit-loader') && this.sketch.isOfGradient) {
      const problem = `${other} trains on the same batches as this peer, so it adds nothing`;
      this.#found ??= configError('loader', problem, 'pass the loader to join, or use swarm.split');
    } else if (!this.#hasWarnedOfSteps) {
      this.#hasWarnedOfSteps = true;
      const problem = `${other} took the same first step as this peer, so it may only repeat this peer's work`;
      const hint = 'use swarm.split, or a different seed for each swarm.shard';
      this.#node.reporter.warn('SLOWER_THAN_ONE_MACHINE', `${problem}; ${hint}`);
    }
  }
}
