import * as z from 'zod';
import type { SnapshotContext } from '../../protocols/snapshot/block-snapshot.ts';
import { decodeVersion1Snapshot } from '../../protocols/snapshot/version-1.ts';
import { decodeDescription } from '../../protocols/tensors/messages.ts';
import { countField, decodeTuple, hexField } from '../../protocols/tuples.ts';
import { concatenate } from '../../src/sum/tensor-layout.ts';
import type { ReadableBytes } from '../../src/support/spool.ts';
import { type Checkpoint, invalidCheckpoint, maxCheckpointBytes, NO_METHODS, NO_PROGRESS } from './checkpoint.ts';
import {
  bytesField,
  formerOriginsField,
  HASH_BYTES,
  MAGIC_BYTES,
  samplesField,
  splitBody,
  splitHead,
} from './checkpoint-fields.ts';

// Readers for the checkpoint formats of earlier releases. test/released has a sample of each.

const version2Fields = [hexField(HASH_BYTES), countField, countField, countField, samplesField, bytesField] as const;
const version2Schema = z.tuple(version2Fields);
const version3Schema = z.tuple([...version2Fields, bytesField]);
const accumulatorSchema = z.tuple([
  z.literal(2),
  countField,
  countField,
  z.number().min(0),
  formerOriginsField,
  formerOriginsField,
  bytesField,
  bytesField,
  bytesField,
]);
const loopSchema = z.tuple([bytesField, countField, countField, samplesField, formerOriginsField, formerOriginsField]);

/** Opens a learner's checkpoint of version 2 or 3: the magic bytes, the SHA-256 of the body, and the body as one tuple. */
export function openTupleCheckpoint(file: ReadableBytes, parameters: number, version: 2 | 3): Checkpoint {
  const maxBytes = maxCheckpointBytes(parameters);
  if (file.length > maxBytes) throw invalidCheckpoint('length', 'the file is too large for this model');
  const body = file.subarray(MAGIC_BYTES + HASH_BYTES, file.length);
  const [digest, shard, rounds, samples, samplesOfOthers, accumulator, json] =
    version === 2
      ? decodeTuple('checkpoint', body, version2Schema, maxBytes)
      : decodeTuple('checkpoint', body, version3Schema, maxBytes);
  const fields = decodeTuple('checkpoint', accumulator, accumulatorSchema, maxBytes);
  const [, round, drawn, atMs, abandoned, returned, residual, optimizer, snapshot] = fields;
  const run = { kind: 'manifest', digest, json: json === undefined ? null : Buffer.from(json).toString() } as const;
  const openSum = ({ start = new Int32Array(), hashSeed }: SnapshotContext) => {
    const { values, ...origins } = decodeVersion1Snapshot(snapshot, { start, hashSeed });
    return {
      origins,
      *blocks() {
        yield { offset: 0, values };
      },
    };
  };
  const head = { run, shard, rounds, samples, samplesOfOthers };
  return {
    head,
    progress: { round, drawn, atMs },
    abandoned,
    returned,
    residual,
    optimizer,
    methods: NO_METHODS,
    openSum,
  };
}

/** Opens an own loop's checkpoint of version 1, which is laid out like the current format but has another head. */
export function openLoopCheckpoint(file: ReadableBytes): Checkpoint {
  const { fields, body } = splitHead(file, loopSchema);
  const [described, rounds, samples, samplesOfOthers, abandoned, returned] = fields;
  const description = decodeDescription(described);
  const head = {
    run: { kind: 'loop', description } as const,
    shard: description.shard ?? 0,
    rounds,
    samples,
    samplesOfOthers,
  };
  const { size } = concatenate(description.regions.start.tensors);
  return { head, progress: NO_PROGRESS, abandoned, returned, methods: NO_METHODS, ...splitBody(body, size, 0) };
}
