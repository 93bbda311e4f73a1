import { denseFp32Codec } from '../../src/codecs/dense.ts';
import type { UpdateCodec } from '../../src/codecs/update-codec.ts';
import type { CodedDelta } from '../accumulator/update-frames.ts';
import type { PlannedPart } from './strategy.ts';

/** Encodes every entry of a partition. */
export function allEntries(
  { config, accumulator, range }: PlannedPart,
  codec: UpdateCodec = denseFp32Codec,
): CodedDelta {
  return accumulator.encode(codec, null, { layout: config.layout, range });
}
