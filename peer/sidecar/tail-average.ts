import { decodeFrame, decodeUpdate } from '../../protocols/updates/frame.ts';
import { runsByTensor } from '../../src/codecs/gaps.ts';
import { addInUnits, type Delta } from '../../src/sum/delta.ts';
import { type TensorLayout, tensorIndexAt } from '../../src/sum/tensor-layout.ts';
import type { SlicedTask } from '../../src/support/sliced-task.ts';
import type { CreateSpool, Spool } from '../../src/support/spool.ts';
import type { Engine } from '../engine/engine.ts';
import { SKEWED_LABELS } from '../replica/lookahead.ts';
import type { ReplicaCore } from '../replica/replica-core.ts';
import type { LoopFairness } from './loop-fairness.ts';
import type { SyncFactors } from './sync-factors.ts';

/** The shared weights are averaged over this many passes. */
const AVERAGED_PASSES = 3;
/** A peer that trains on for more passes than this after another has finished keeps those steps. */
const MAX_LATE_PASSES = 12;
/** Updates that publish less of the residual than this are a backlog of older steps. From twice as much, they count in full. */
const LEAST_PUBLISHED = 0.2;

export interface TailAverageComponents {
  readonly engine: Engine;
  readonly core: ReplicaCore;
  readonly fairness: LoopFairness;
  readonly factors: SyncFactors;
  readonly createSpool: CreateSpool;
}

/** Frames on disk, each with the step at which it was published. */
interface Journal {
  readonly spool: Spool;
  frames: { readonly step: number; readonly from: number; readonly to: number }[];
}

/** The steps of this peer over which the shared weights are averaged, and how much that counts. */
interface Window {
  readonly first: number;
  readonly last: number;
  readonly strength: number;
}

/**
 * With non-IID shards, the shared weights swing toward whichever peer has published last. The final model is then their
 * mean over the last passes in which all peers trained. For that, each peer takes back a part of its latest updates.
 */
export class TailAverage {
  readonly #components: TailAverageComponents;
  readonly #layout: TensorLayout;
  /** The older and the newer journal. The older one is reused once the newer one covers a window. */
  #journals: readonly [Journal, Journal] | null = null;
  /** Null until a peer has finished. */
  #window: Window | null = null;
  #adoptions = 0;

  constructor(components: TailAverageComponents, layout: TensorLayout) {
    this.#components = components;
    this.#layout = layout;
  }

  /** Call with each update of a streamed round. */
  record(frame: Uint8Array): void {
    const { engine, core, createSpool } = this.#components;
    const step = engine.node.metrics.swarm.own;
    const hasAnyFinished = engine.node.members.live().some(({ status }) => status?.loop?.final);
    this.#window = hasAnyFinished ? (this.#window ?? this.#windowUpToNow()) : null;
    const { first, last, strength } = this.#window ?? this.#windowUpToNow();
    const isOff = strength === 0 || step > last + MAX_LATE_PASSES * this.#passSteps;
    // After a snapshot, the recorded updates may no longer be in the shared sum.
    if (isOff || core.adoptions !== this.#adoptions) for (const journal of this.#journals ?? []) journal.frames = [];
    this.#adoptions = core.adoptions;
    if (isOff) return;
    const emptyJournal = (): Journal => ({ spool: createSpool(), frames: [] });
    let [older, newer] = this.#journals ?? [emptyJournal(), emptyJournal()];
    if (this.#window === null && (newer.frames[0]?.step ?? step) <= first)
      [older, newer] = [newer, { spool: older.spool, frames: [] }];
    const from = newer.frames.at(-1)?.to ?? 0;
    newer.spool.set(frame, from);
    newer.frames.push({ step, from, to: from + frame.length });
    this.#journals = [older, newer];
  }

  /** Call after the last upload. It changes the residual so that publishing it leads to the mean. */
  *apply(): SlicedTask {
    const { engine, core } = this.#components;
    const { residual, unit } = core.replica;
    const journals = this.#journals?.filter(({ frames }) => frames.length > 0) ?? [];
    if (journals.length === 0 || core.adoptions !== this.#adoptions) return;
    const { first, last, strength } = this.#window ?? this.#windowUpToNow();
    // A jump has been averaged already.
    const shares = this.#layout.tensors.map(({ offset, size }, tensor) =>
      engine.rounds.hasJump({ low: offset, high: offset + size }) ? 0 : strength * this.#swingOf(tensor),
    );
    for (const [tensor, { offset, size }] of this.#layout.tensors.entries()) {
      const kept = 1 - shares[tensor]!;
      for (let at = offset; at < offset + size; at++) residual[at]! *= kept;
      yield;
    }
    for (const { spool, frames } of journals) {
      for (const { step, from, to } of frames.filter(({ step }) => step > first)) {
        const frame = decodeFrame(spool.subarray(from, to), { layout: this.#layout, nowMs: 0 });
        const weight = Math.min(1, (step - first) / (last - first));
        for (const [tensor, part] of partsByTensor(decodeUpdate(frame, this.#layout, unit), this.#layout))
          addInUnits(residual, part, -unit * weight * shares[tensor]!);
        yield;
      }
    }
  }

  /** Returns how much a tensor follows the latest steps of different peers. */
  #swingOf(tensor: number): number {
    const { overlap, stream } = this.#components.factors;
    return overlap.of(tensor) * Math.max(0, Math.min(1, stream.publishedShare(tensor) / LEAST_PUBLISHED - 1));
  }

  get #passSteps(): number {
    const { passRounds, localSteps } = this.#components.engine.rounds.plan;
    return passRounds * localSteps;
  }

  #windowUpToNow(): Window {
    const { engine, fairness } = this.#components;
    const last = engine.node.metrics.swarm.own;
    const strength = Math.min(1, fairness.conflict / SKEWED_LABELS);
    return { first: last - AVERAGED_PASSES * this.#passSteps, last, strength };
  }
}

/** Splits a sparse update by the index of the tensor. A dense one comes from a peer that is alone, and has no parts. */
function* partsByTensor({ positions, offset, values }: Delta, layout: TensorLayout): Generator<[number, Delta]> {
  if (positions === null) return;
  for (const { low, high } of runsByTensor(positions, layout)) {
    const part = { positions: positions.subarray(low, high), offset, values: values.subarray(low, high) };
    yield [tensorIndexAt(layout, positions[low]!), part];
  }
}
