import type { FinalDigests, LoopStatus } from '../../protocols/status/messages.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { Member } from '../membership/member.ts';
import type { SwarmNode } from '../swarm-node.ts';
import { BatchSketch } from './batch-sketch.ts';

/** The part of the status message that only own loops send, and this peer's reaction to that of the others. */
export class LoopStatusBoard {
  readonly sketch = new BatchSketch();
  /** Whether any peer has stopped the run. */
  isDone = false;
  /** Set while this peer finishes together with the others. */
  final: FinalDigests | null = null;
  readonly #node: SwarmNode;
  /** Each peer's step count in the first status that this one has seen. */
  readonly #firstSteps = new Map<PeerName, number>();
  #hasWarned = false;

  constructor(node: SwarmNode) {
    this.#node = node;
  }

  get status(): LoopStatus {
    return { isDone: this.isDone, sketch: this.sketch.values, final: this.final };
  }

  /** Whether some live peer had taken steps when this one met it, and so had not waited for it. */
  get hasMetRunningPeer(): boolean {
    const firstStep = ({ name, status }: Member) => this.#firstSteps.get(name) ?? status?.samples ?? 0;
    return this.#node.members.live().some((member) => firstStep(member) > 0);
  }

  /** Asks all peers to end their loops. Each of them repeats the request, so that it outlives this peer. */
  stop(): void {
    if (this.isDone) return;
    this.isDone = true;
    this.#node.announce();
  }

  /** See `BatchSketch.endSync`. A new sketch is announced at once, because a short run may not send another status. */
  endSync(gradient: readonly number[], isNormalized: boolean): void {
    if (this.sketch.values !== null) return;
    this.sketch.endSync(gradient, isNormalized);
    if (this.sketch.values === null) return;
    this.#node.announce();
    for (const { name } of this.#node.members.live()) this.check(name);
  }

  /** Call after each status message. */
  check(peer: PeerName): void {
    const member = this.#node.members.get(peer);
    const theirs = member?.status?.loop;
    if (member === undefined || theirs === undefined) return;
    if (!this.#firstSteps.has(peer)) this.#firstSteps.set(peer, member.status!.samples);
    if (theirs.isDone) this.stop();
    if (this.#hasWarned || theirs.sketch === null || !this.sketch.matches(theirs.sketch)) return;
    this.#hasWarned = true;
    this.#node.reporter.sameBatches(member);
  }
}
