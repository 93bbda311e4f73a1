import { encodeFrame } from '../../../protocols/updates/frame.ts';
import type { DecodedUpdate } from '../../../protocols/updates/update-reader.ts';
import { sameFingerprint } from '../../../src/sum/fingerprint.ts';
import { MurmurError } from '../../../src/support/errors.ts';
import type { ArrivedFrame, Drift } from '../hosts/replica-host.ts';
import type { Replica } from '../replica.ts';
import type { Publication } from './publisher.ts';

/** Every 16th frame carries a fingerprint of all updates from its origin, so that receivers can verify their sums. */
const FINGERPRINT_EVERY = 16;

/** The header fields of a frame that do not come from the publication. */
export interface PublicationHeader {
  readonly sequence: number;
  /** The number of samples that this peer has trained on, including those before any restart. */
  readonly samples: number;
  readonly publishedAtMs: number;
  /** Whether receivers can attribute the update to this peer, which they must do to verify a fingerprint. */
  readonly isTraceable: boolean;
}

type FramedPublication = Pick<Publication, 'partition' | 'partitions' | 'code' | 'encoded' | 'residualMs'>;

/** Encodes the update that `replica` has just published as a frame. */
export function frameOf(
  { sum, origin }: Replica,
  publication: FramedPublication,
  header: PublicationHeader,
): Uint8Array {
  const { partition, partitions, code, encoded, residualMs } = publication;
  const { sequence, samples, publishedAtMs, isTraceable } = header;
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
 * Adds frames to the shared sum and returns any fingerprint mismatches. The caller must pass the frames in order.
 * Throws MESSAGE_INVALID if a frame is malformed, and REPLICA_DRIFTED if one is out of order.
 */
export function applyFrames(
  replica: Replica,
  arrived: readonly ArrivedFrame[],
  read: (frame: ArrivedFrame) => DecodedUpdate,
): readonly Drift[] {
  const drifts: Drift[] = [];
  for (const each of arrived) {
    const { origin } = each;
    const { frame, delta } = read(each);
    const { from, to, fingerprint } = frame;
    const standing = replica.apply({ origin, from, to, delta });
    if (standing !== 'next') {
      const problem = `the update arrived out of order (${standing})`;
      throw new MurmurError({ code: 'REPLICA_DRIFTED', origin, sequence: to, problem });
    }
    if (fingerprint !== null && !sameFingerprint(fingerprint, replica.sum.originFingerprint(origin))) {
      drifts.push({ origin, sequence: to });
    }
  }
  return drifts;
}
