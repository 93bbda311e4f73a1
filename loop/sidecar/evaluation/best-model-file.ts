import { createHash } from 'node:crypto';
import { join } from 'node:path';
import * as z from 'zod';
import { withStateErrors } from '../../../peer/checkpoint/checkpoint-store.ts';
import type { Site } from '../../../protocols/evaluation/messages.ts';
import type { TensorSpec } from '../../../src/sum/tensor-layout.ts';
import { stateError } from '../../../src/support/errors.ts';
import { contentOfFile, piecesOf, type Spool, sectionOf } from '../../../src/support/spool.ts';
import type { Disk } from '../../../src/system/disk.ts';
import { headerLineOf, tensorSpecsSchema } from './stored-tensors.ts';

const FILE_NAME = 'best-model';
const VERSION = 2;
const DIGEST_BYTES = 32;

/** The model with the best pooled score so far. */
export interface KeptModel {
  /** Names the run and the score. A model that was kept for another is ignored. */
  readonly purpose: string;
  readonly sites: readonly Site[];
  /** The tensors that are not trainable. Version 1 has only the small buffers, and stores a digest of this list. */
  readonly untrained: readonly TensorSpec[] | string;
  /** The trainable tensors, followed by the others. */
  readonly content: Spool;
}

const commonFields = {
  purpose: z.string(),
  sites: z.array(z.object({ shard: z.int(), weight: z.number(), loss: z.number().nullable() })),
};
const headerSchema = z.union([
  z.object({ version: z.literal(VERSION), ...commonFields, untrained: tensorSpecsSchema }),
  z
    .object({ version: z.literal(1), ...commonFields, bufferLayout: z.string() })
    .transform(({ bufferLayout, ...header }) => ({ ...header, untrained: bufferLayout })),
]);

/** Returns the tensors that follow the trainable ones in a kept model. */
export function untrainedOf({ untrained }: KeptModel, smallBuffers: readonly TensorSpec[]): readonly TensorSpec[] {
  if (typeof untrained !== 'string') return untrained;
  const layout = JSON.stringify(smallBuffers.map(({ name, shape }) => [name, shape]));
  return createHash('sha256').update(layout).digest('hex') === untrained ? smallBuffers : [];
}

/** The file is a line of JSON, the content, and the SHA-256 of both. Throws STATE_UNUSABLE. */
export function saveBestModel(disk: Disk, folder: string, { content, ...header }: KeptModel): Promise<void> {
  async function* pieces() {
    const line = Buffer.from(`${JSON.stringify({ version: VERSION, ...header })}\n`);
    const hash = createHash('sha256').update(line);
    yield line;
    for (const piece of piecesOf(content)) {
      hash.update(piece);
      yield piece;
    }
    yield hash.digest();
  }
  const path = join(folder, FILE_NAME);
  return withStateErrors(path, disk.replace(path, pieces()));
}

/** Reads the content into an empty spool. Throws STATE_UNUSABLE. */
export async function loadBestModel(
  { disk, pause }: { readonly disk: Disk; readonly pause: () => Promise<void> },
  folder: string,
  content: Spool,
): Promise<KeptModel | null> {
  const path = join(folder, FILE_NAME);
  const file = await withStateErrors(path, disk.open(path));
  if (file === null) return null;
  const [bytes, end] = [contentOfFile(file), Math.max(0, file.size - DIGEST_BYTES)];
  const line = headerLineOf(bytes);
  const hash = createHash('sha256').update(line);
  for (const piece of piecesOf(sectionOf(bytes, line.length, end))) {
    hash.update(piece);
    content.set(piece, content.length);
    await pause();
  }
  const isIntact = line.length > 0 && hash.digest().equals(bytes.subarray(end, file.size));
  const header = headerSchema.safeParse(isIntact && JSON.parse(Buffer.from(line).toString()));
  if (header.success) return { ...header.data, content };
  throw stateError(
    path,
    'is corrupt, or from a later version',
    'delete this file to go on without the best model so far',
  );
}
