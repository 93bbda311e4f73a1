import assert from 'node:assert/strict';
import {
  decodeEvaluationMessage,
  type EvaluationMessage,
  encodeEvaluationMessage,
  MAX_SCORES,
} from '../../../protocols/evaluation/messages.ts';
import { unpackTuple } from '../../../protocols/flat-tuple.ts';
import { decodeAnnouncement, encodeAnnouncement, factorsLength } from '../../../protocols/variates/messages.ts';
import type { FuzzTarget } from '../fuzz.ts';
import { hostileTuple } from '../mutations.ts';

const sides = [
  { rows: 5, columns: 4 },
  { rows: 3, columns: 1 },
];
const announcements = [
  [2, 1],
  [0, 1],
].map((ranks) => {
  const values = Float32Array.from({ length: factorsLength(ranks, sides) }, (_, index) => Math.sin(index));
  return unpackTuple(encodeAnnouncement({ strength: 0.5, ranks, values }, sides), 1000)!;
});

export const variates: FuzzTarget = {
  name: 'variates',
  perMille: 20,
  codes: ['MESSAGE_INVALID'],
  attempt(random) {
    const { strength, ranks, values } = decodeAnnouncement(hostileTuple(random, announcements), sides);
    assert.ok(strength >= 0 && strength <= 1);
    assert.equal(values.length, factorsLength(ranks, sides));
    assert.ok(values.every(Number.isFinite));
  },
};

const [origin, digest, site] = ['peer/0123456789abcdef', 'ab'.repeat(32), { shard: 1, weight: 80, loss: 0.5 }];
const messages: readonly EvaluationMessage[] = [
  {
    kind: 'waiting',
    ticket: 7,
    origin,
    published: 3,
    rank: 1,
    isOverdue: false,
    criterion: { name: 'loss', isGreaterBetter: false },
  },
  {
    kind: 'opening',
    ticket: 7,
    participants: [7, 9],
    vector: [[origin, 3]],
    buffers: { digest, bytes: 1000 },
  },
  { kind: 'report', ticket: 9, evaluation: 7, progress: 40, site, scores: { loss: 0.5 } },
  { kind: 'result', evaluation: 7, progress: 40, sites: [site], scores: { loss: 0.5 } },
];
const samples = messages.map((message) => unpackTuple(encodeEvaluationMessage(message), 1000)!);

export const evaluations: FuzzTarget = {
  name: 'evaluation',
  perMille: 20,
  codes: ['MESSAGE_INVALID'],
  attempt(random) {
    const message = decodeEvaluationMessage(hostileTuple(random, samples));
    const scores = 'scores' in message ? Object.values(message.scores) : [];
    assert.ok(scores.length <= MAX_SCORES && scores.every(Number.isFinite));
  },
};
