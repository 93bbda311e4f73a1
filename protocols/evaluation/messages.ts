import * as z from 'zod';
import { MAX_PEERS } from '../../src/config/swarm-config.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import { packTuple } from '../flat-tuple.ts';
import { MAX_GOSSIP_BYTES } from '../network.ts';
import { countField, decodeTuple, hexField, listField, originField, vectorField } from '../tuples.ts';

/** The gossip topic on which peers evaluate together. See loop/sidecar/evaluation/README.md. */
export const evaluationTopic = (manifestDigest: string): string =>
  `/murmuration/evaluation/1/${manifestDigest.slice(0, 16)}`;
/** These limits keep a message within the size of a gossip message, and its names within those of a log. */
export const MAX_PARTICIPANTS = 256;
export const MAX_ORIGINS = 512;
export const MAX_SCORES = 24;
export const MAX_SCORE_NAME_LENGTH = 120;

/** Identifies one call of `evaluate` on one peer. */
export type Ticket = number;
export type Scores = Readonly<Record<string, number>>;

/** The score by which a loop chooses the model to end with. */
export interface Criterion {
  readonly name: string;
  readonly isGreaterBetter: boolean;
}

/** One peer's part in a result. `loss` is its score for `keepBest`, negated if higher is better. */
export interface Site {
  readonly shard: number;
  readonly weight: number;
  readonly loss: number | null;
}

/** A peer's loop has called `evaluate`. */
export interface Waiting {
  readonly kind: 'waiting';
  readonly ticket: Ticket;
  readonly origin: OriginKey;
  readonly published: number;
  /** The peer with the lowest opens the evaluation. */
  readonly rank: number;
  readonly isOverdue: boolean;
  readonly criterion: Criterion | null;
}

/** Fixes the participants and the model. Its ticket is that of its author, and names the evaluation. */
export interface Opening {
  readonly kind: 'opening';
  readonly ticket: Ticket;
  readonly participants: readonly Ticket[];
  readonly vector: readonly (readonly [OriginKey, number])[];
  /** The author's tensors that are not trainable, as it serves them. */
  readonly buffers: { readonly digest: string; readonly bytes: number };
}

export interface Report {
  readonly kind: 'report';
  readonly ticket: Ticket;
  readonly evaluation: Ticket;
  /** The `progress` that the loop has seen, or 0 without `maxSteps`. A result has the highest. */
  readonly progress: number;
  readonly site: Site;
  readonly scores: Scores;
}

export interface Result {
  readonly kind: 'result';
  readonly evaluation: Ticket;
  readonly progress: number;
  readonly sites: readonly Site[];
  readonly scores: Scores;
}

export type EvaluationMessage = Waiting | Opening | Report | Result;

const [WAITING, OPENING, REPORT, RESULT] = [0, 1, 2, 3] as const;
const siteField = z
  .tuple([z.int().min(0).max(MAX_PEERS), z.number().min(0).max(Number.MAX_SAFE_INTEGER), z.number().nullable()])
  .transform(([shard, weight, loss]): Site => ({ shard, weight, loss }));
const scoresField = listField(z.tuple([z.string().max(MAX_SCORE_NAME_LENGTH), z.number()]), MAX_SCORES).transform(
  (entries): Scores => Object.fromEntries(entries),
);
const criterionField = z
  .tuple([z.string().max(MAX_SCORE_NAME_LENGTH), z.int().min(0).max(1)])
  .transform(([name, isGreater]): Criterion => ({ name, isGreaterBetter: isGreater === 1 }));
const ticketsField = listField(countField, MAX_PARTICIPANTS);
const schema = z.union([
  z
    .tuple([
      z.literal(WAITING),
      countField,
      originField,
      countField,
      countField,
      z.int().min(0).max(1),
      criterionField.nullable(),
    ])
    .transform(([, ticket, origin, published, rank, overdue, criterion]): Waiting => {
      return { kind: 'waiting', ticket, origin, published, rank, isOverdue: overdue === 1, criterion };
    }),
  z
    .tuple([z.literal(OPENING), countField, ticketsField, vectorField(MAX_ORIGINS), hexField(32), countField])
    .transform(([, ticket, participants, vector, digest, bytes]): Opening => {
      return { kind: 'opening', ticket, participants, vector, buffers: { digest, bytes } };
    }),
  z.tuple([z.literal(REPORT), countField, countField, countField, siteField, scoresField]).transform(
    ([, ticket, evaluation, progress, site, scores]): Report => ({
      kind: 'report',
      ticket,
      evaluation,
      progress,
      site,
      scores,
    }),
  ),
  z
    .tuple([z.literal(RESULT), countField, countField, listField(siteField, MAX_PARTICIPANTS), scoresField])
    .transform(
      ([, evaluation, progress, sites, scores]): Result => ({ kind: 'result', evaluation, progress, sites, scores }),
    ),
]);

export function encodeEvaluationMessage(message: EvaluationMessage): Uint8Array {
  const packSite = ({ shard, weight, loss }: Site) => [shard, weight, loss];
  switch (message.kind) {
    case 'waiting': {
      const { ticket, origin, published, rank, isOverdue, criterion } = message;
      const packed = criterion && [criterion.name, Number(criterion.isGreaterBetter)];
      return packTuple([WAITING, ticket, origin, published, rank, Number(isOverdue), packed]);
    }
    case 'opening': {
      const { digest, bytes } = message.buffers;
      return packTuple([
        OPENING,
        message.ticket,
        message.participants,
        message.vector,
        Buffer.from(digest, 'hex'),
        bytes,
      ]);
    }
    case 'report':
      return packTuple([
        REPORT,
        message.ticket,
        message.evaluation,
        message.progress,
        packSite(message.site),
        Object.entries(message.scores),
      ]);
    case 'result':
      return packTuple([
        RESULT,
        message.evaluation,
        message.progress,
        message.sites.map(packSite),
        Object.entries(message.scores),
      ]);
  }
}

/** Throws MESSAGE_INVALID. */
export function decodeEvaluationMessage(bytes: Uint8Array): EvaluationMessage {
  return decodeTuple<EvaluationMessage>('evaluation', bytes, schema, MAX_GOSSIP_BYTES);
}
