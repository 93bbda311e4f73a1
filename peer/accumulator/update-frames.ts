import { encodeFrame } from '../../protocols/updates/frame.ts';
import type { DecodedUpdate } from '../../protocols/updates/update-reader.ts';
import { sliceContextOf } from '../../src/codecs/slices.ts';
import type { EncodedDelta } from '../../src/codecs/update-codec.ts';
import { decodeInSlice } from '../../src/codecs/update-codecs.ts';
import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import { deltaNorm, type Range } from '../../src/sum/delta.ts';
import { sameFingerprint } from '../../src/sum/fingerprint.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import { MurmurError } from '../../src/support/errors.ts';
import type { LeasedDelta } from './delta-memory.ts';
import type { ResidualMeasures } from './residual-age.ts';
import type { Accumulator } from './vectors/accumulator.ts';

/** Every 16th frame carries a fingerprint of all updates from its origin, so that receivers can verify their sums. */
const FINGERPRINT_EVERY = 16;

/** A received frame that the inbox has validated and put in order. */
export interface ArrivedFrame {
  readonly origin: OriginKey;
  readonly bytes: Uint8Array;
}

/** A fingerprint mismatch: the updates applied from `origin`, up to `sequence`, differ from those it published. */
export interface Drift {
  readonly origin: OriginKey;
  readonly sequence: number;
}

/** A part of the residual, quantized and encoded. */
export interface CodedDelta {
  /** The ID of the codec. */
  readonly code: number;
  readonly encoded: EncodedDelta;
  /** The values that receivers will decode. */
  readonly delta: LeasedDelta;
}

/** One of `partitions` equal ranges of the model, and the sample count that its update announces. */
export interface UpdatePart {
  readonly partition: number;
  readonly partitions: number;
  /** The number of samples that this peer has trained on, including those before any restart. */
  readonly samples: number;
}

/** An update that is ready to be published. */
export interface EncodedUpdate extends CodedDelta, UpdatePart, ResidualMeasures {}

export interface PublishedFrame {
  readonly sequence: number;
  readonly bytes: Uint8Array;
}

interface FrameHeader {
  readonly sequence: number;
  readonly publishedAtMs: number;
  /** Whether receivers can attribute the update to this peer, which they must do to verify a fingerprint. */
  readonly isTraceable: boolean;
}

/** Scales an update down if its L2 norm exceeds the run's limit. The part that is clipped stays in the residual. */
export function clipUpdate(
  coded: CodedDelta,
  range: Range,
  { maxUpdateNorm, layout, exchange }: SwarmConfig,
): CodedDelta {
  const norm = maxUpdateNorm === null ? 0 : deltaNorm(coded.delta);
  if (maxUpdateNorm === null || norm <= maxUpdateNorm) return coded;
  const magnitudes = coded.encoded.magnitudes.map((each) => Math.max(1, Math.floor((each * maxUpdateNorm) / norm)));
  const encoded = { ...coded.encoded, magnitudes };
  const context = sliceContextOf(layout, range, fixedPointUnit(exchange.latticeBits));
  return { code: coded.code, encoded, delta: decodeInSlice(coded.code, encoded, context) };
}

/** Encodes the update that `accumulator` has just published as a frame. */
export function frameOf({ sum, origin }: Accumulator, update: EncodedUpdate, header: FrameHeader): Uint8Array {
  const { partition, partitions, samples, code, encoded, residualMs } = update;
  const { sequence, publishedAtMs, isTraceable } = header;
  return encodeFrame({
    from: sequence - 1,
    to: sequence,
    samples,
    publishedAtMs,
    residualMs,
    partition,
    partitions,
    code,
    magnitudes: encoded.magnitudes,
    payload: encoded.payload,
    fingerprint: isTraceable && sequence % FINGERPRINT_EVERY === 0 ? sum.originFingerprint(origin) : null,
    signature: null,
  });
}

/**
 * Adds an update to the shared sum, and returns its fingerprint mismatch, if any. Throws REPLICA_DRIFTED if the update is
 * not the next one of its origin.
 */
export function applyFrame(accumulator: Accumulator, origin: OriginKey, { frame, delta }: DecodedUpdate): Drift | null {
  const { from, to, fingerprint } = frame;
  const order = accumulator.apply({ origin, from, to, delta });
  if (order !== 'next') {
    const problem = `the update arrived out of order (${order})`;
    throw new MurmurError({ code: 'REPLICA_DRIFTED', origin, sequence: to, problem });
  }
  const isSame = fingerprint === null || sameFingerprint(fingerprint, accumulator.sum.originFingerprint(origin));
  return isSame ? null : { origin, sequence: to };
}
