import type { Pooled } from '../../../loop/sidecar/evaluation/loop-evaluation.ts';
import type { SidecarResult } from '../../../loop/sidecar/finishing/loop-ending.ts';
import type { Delta } from '../../../src/sum/delta.ts';
import { type OriginKey, peerOf } from '../../../src/sum/origin.ts';
import { asBytes } from '../../../src/support/bytes.ts';
import type { SimulatedLoop } from '../../support/simulated-loops.ts';
import type { DrawnLoops } from './draw-loops.ts';
import type { LoopModel } from './loop-model.ts';

export interface Publication {
  readonly origin: OriginKey;
  readonly sequence: number;
  readonly delta: Delta;
  readonly unit: number;
  readonly atMs: number;
}

export interface FinishedLoop {
  readonly loop: SimulatedLoop;
  readonly shard: number;
  /** The loop's weights just before `finish`. */
  readonly replica: Float32Array;
  readonly result: SidecarResult;
  /** That of the weights and the buffer that `finish` has returned. */
  readonly checksum: number;
}

export interface Evaluated {
  readonly loop: SimulatedLoop;
  readonly shard: number;
  /** That of the model which this peer has evaluated. */
  readonly checksum: number;
  readonly result: Pooled;
}

interface Ending {
  readonly evaluations: readonly Evaluated[];
  readonly drawn: DrawnLoops;
  readonly model: LoopModel;
  readonly finished: readonly FinishedLoop[];
  /** All loops, including those that a fault has ended. */
  readonly loops: readonly SimulatedLoop[];
  readonly publications: readonly Publication[];
  /** The final accuracy, and that of a run without the faulty peers. */
  readonly accuracy: number;
  readonly referenceAccuracy: number;
}

/** A streamed run has only about ten passes, so it ends further from convergence, and varies more. */
const MAX_ACCURACY_LOSS = { whole: 0.02, streamed: 0.04 };
/** How much worse than the best replica the final model may be: in accuracy, and on the rows of a table. */
const MAX_FINISH_LOSS = { accuracy: 0.02, rows: 0.005 };
/** The warnings that faults cause. */
const EXPECTED_WARNINGS = [
  'CUT_OFF',
  'INCOMPLETE',
  'PEER_LATE',
  'PEER_UNREACHABLE',
  'RECONNECTED',
  'SCORES_LEFT_OUT',
  'TOO_FAR_BEHIND',
];

/** The invariants of a swarm of own loops. Each yields its violations. */
export const loopCheckers: Record<string, (ending: Ending) => Iterable<string>> = {
  /** The final weights are the initial ones plus every update in the version vector, exactly once. */
  *law({ finished, publications }) {
    for (const { loop, result } of finished) {
      const expected = new Float64Array(loop.weights.length).fill(loop.initial);
      for (const { origin, sequence, delta, unit } of publications) {
        if (sequence > (result.report.vector[origin] ?? 0)) continue;
        for (const [k, value] of delta.values.entries())
          expected[delta.offset + (delta.positions?.[k] ?? k)]! += unit * value;
      }
      const index = expected.findIndex(
        (value, at) => Math.abs(value - loop.weights[at]!) > 1e-6 * Math.max(1, Math.abs(value)),
      );
      if (index >= 0) yield `${loop.name} has ${loop.weights[index]} at ${index}, but expected ${expected[index]}`;
    }
  },

  /** All peers end with the same weights, buffers and frozen tensors, and report that. */
  *'one model'({ finished }) {
    const first = finished[0]!.loop;
    for (const { loop, result } of finished) {
      if (!result.isComplete) yield `${loop.name} is not complete`;
      const isEqual = Buffer.compare(asBytes(loop.weights), asBytes(first.weights)) === 0;
      if (!isEqual || loop.buffer[0] !== first.buffer[0] || loop.constant !== first.constant) {
        yield `${loop.name} and ${first.name} hold different models`;
      }
    }
    if (finished.filter(({ result }) => result.isMain).length !== 1) yield 'there is not exactly one main peer';
  },

  /** The final model is about as good as the best replica was just before `finish`, also on each peer's own rows. */
  *'finish keeps training'({ finished, model, accuracy }) {
    for (const { loop, shard, replica } of finished) {
      const before = model.accuracy(replica);
      if (accuracy < before - MAX_FINISH_LOSS.accuracy)
        yield `${loop.name} had an accuracy of ${before}, and ends with ${accuracy}`;
      const [had, has] = [replica, loop.weights].map((weights) => model.rowError(weights, shard));
      if (has! > had! + MAX_FINISH_LOSS.rows)
        yield `${loop.name} had an error of ${had} on its rows, and ends with ${has}`;
    }
  },

  /** A checkpoint from before a peer gave up updates would publish them again, so it is replaced before any new update. */
  *checkpoints({ loops, publications }) {
    for (const { name, events, hasState } of loops) {
      for (const [index, event] of events.entries()) {
        if (!hasState || event.type !== 'adopted' || event.putBack === 0) continue;
        const savedMs = events.slice(index).find(({ type }) => type === 'checkpointed')?.atMs ?? events.at(-1)!.atMs;
        const isEarly = ({ origin, atMs }: Publication) =>
          peerOf(origin) === name && atMs > event.atMs && atMs < savedMs;
        if (publications.some(isEarly)) yield `${name} published after giving up updates, without a new checkpoint`;
      }
    }
  },

  /** The peers that a result counts have evaluated the same model, and its means are weighted as it says. */
  *evaluations({ evaluations }) {
    for (const { shard, checksum, result } of evaluations) {
      const { sites, scores } = result;
      if (!sites.some((site) => site.shard === shard)) continue;
      const { checksum: pooled = 0, shard: mean = 0 } = scores;
      if (Math.abs(pooled - checksum) > 1e-12 * Math.abs(checksum)) yield `shard ${shard} evaluated another model`;
      const error = sites.reduce((sum, site) => sum + (1 + site.shard) * (site.shard - mean), 0);
      if (Math.abs(error) > 1e-9) yield `shard ${shard} got the mean ${mean}`;
    }
  },

  /** All peers end with exactly a model that was scored, and no surviving one of the same sites, or of all, has a lower loss. */
  *'best model'({ drawn, evaluations, finished }) {
    if (!drawn.keepsBest) return;
    const shardsOf = ({ result }: Evaluated) => result.sites.map(({ shard }) => shard);
    const counted = evaluations.filter((each) => shardsOf(each).includes(each.shard));
    const surviving = counted.filter(({ loop }) => loop.hasState || finished.some((each) => each.loop === loop));
    for (const { loop, checksum, result } of finished) {
      // The loss of a model that lacks sites includes their earlier losses.
      const lacksSites = (each: Evaluated) => counted.some(({ shard }) => !shardsOf(each).includes(shard));
      const scored = counted.filter((each) => each.checksum === checksum);
      const exact = scored.find((each) => each.result.scores['loss'] === result.bestLoss);
      const kept = exact ?? scored.find(lacksSites);
      if (kept === undefined) return yield `${loop.name} ends with a model that lacks the score it claims`;
      if (checksum !== finished[0]!.checksum) yield `${loop.name} ends with another best model than the first peer`;
      for (const other of surviving) {
        const isComparable = !lacksSites(other) || (kept === exact && `${shardsOf(other)}` === `${shardsOf(kept)}`);
        const isLower = isComparable && other.result.scores['loss']! < result.bestLoss! - 1e-12;
        if (isLower)
          yield `${loop.name} ends with a model of the sites ${shardsOf(kept)}, but ${shardsOf(other)} scored a better one`;
      }
    }
  },

  *progress({ accuracy, referenceAccuracy, loops, drawn }) {
    const isHostile = drawn.faults.some(({ kind }) => kind === 'bad batch' || kind === 'bad rate');
    const expected = [
      ...EXPECTED_WARNINGS,
      ...(isHostile ? ['UPDATE_DISCARDED', 'STEP_SIZE_DIFFERS', 'STEPS_STALLED'] : []),
    ];
    // The drawn budgets suffice only for mixed shards.
    if (drawn.isSkewed && drawn.loop.budget !== undefined) expected.push('LINK_TOO_SLOW');
    // Loops without `maxSteps` end at different times.
    if (drawn.isSkewed && drawn.speeds === null) expected.push('ENDS_DIFFER');
    if (!(accuracy >= referenceAccuracy - MAX_ACCURACY_LOSS[drawn.loop.streaming === 'never' ? 'whole' : 'streamed'])) {
      yield `the accuracy is ${accuracy}, but ${referenceAccuracy} without the faulty peers`;
    }
    for (const { name, warnings } of loops)
      for (const code of warnings) if (!expected.includes(code)) yield `${name} warns: ${code}`;
  },
};
