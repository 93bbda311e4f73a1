import { open } from 'node:fs/promises';
import * as z from 'zod';
import { MAX_LOGGED_NAME_LENGTH } from '../../peer/events/events.ts';
import { check } from '../../src/config/check.ts';
import { MAX_PEERS } from '../../src/config/swarm-config.ts';

const count = z.int().min(0);
const rank = count.max(MAX_PEERS - 1);
const scores = z.record(z.string().max(MAX_LOGGED_NAME_LENGTH), z.number());
const operation = {
  type: z.literal('operation'),
  id: count,
  group: z.string(),
  /** Identifies the autograd node whose hook has issued it, if any. */
  hook: z.number().nullable(),
};

/** `bytes` is the size of one rank's input, and `peer` and `root` are ranks within the group. */
const operationSchema = z.discriminatedUnion('name', [
  z.object({ ...operation, name: z.enum(['all_reduce', 'all_gather', 'reduce_scatter']), bytes: count }),
  z.object({ ...operation, name: z.enum(['broadcast', 'reduce', 'gather', 'scatter']), bytes: count, root: rank }),
  z.object({ ...operation, name: z.literal('all_to_all'), parts: z.array(count) }),
  z.object({ ...operation, name: z.literal('barrier') }),
  z.object({ ...operation, name: z.enum(['send', 'recv']), bytes: count, peer: rank, tag: z.int() }),
]);

/** See README.md. */
const entrySchema = z.discriminatedUnion('type', [
  operationSchema,
  z.object({ type: z.literal('group'), group: z.string(), ranks: z.array(rank) }),
  z.object({ type: z.literal('wait'), operations: z.array(count) }),
  z.object({ type: z.literal('future'), operation: count }),
  z.object({ type: z.enum(['backward', 'backward-end']) }),
  z.object({ type: z.literal('step'), learningRate: z.number().nullable() }),
  z.object({
    type: z.literal('model'),
    parameters: count,
    initialWeights: z.string().optional(),
    resumedAt: count.optional(),
  }),
  z.object({ type: z.literal('log'), values: scores }),
  z.object({ type: z.literal('evaluation'), pooled: scores, own: scores, weight: z.number() }),
  z.object({ type: z.literal('warning'), code: z.string(), message: z.string() }),
  z.object({ type: z.literal('finish'), fingerprint: z.string() }),
]);

export type Operation = z.output<typeof operationSchema>;
export type TraceEntry = z.output<typeof entrySchema>;
export type EntryOf<Type> = Extract<TraceEntry, { type: Type }>;

/** Reads what one rank has reported. Throws CONFIG_INVALID. */
export async function* readTrace(path: string): AsyncGenerator<TraceEntry, void> {
  await using file = await open(path);
  const hint = () => 'install the same version of Murmuration for Python as for the command';
  for await (const line of file.readLines()) yield check(entrySchema, JSON.parse(line), { name: 'a trace', hint });
}
