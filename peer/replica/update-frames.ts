import { encodeFrame } from '../../protocols/updates/frame.ts';
import type { DecodedUpdate } from '../../protocols/updates/update-reader.ts';
import { sameFingerprint } from '../../src/sum/fingerprint.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import { MurmurError } from '../../src/support/errors.ts';
import type { Publication } from './publishing/publisher.ts';
import type { Replica } from './replica.ts';
import type { Drift } from './replica-host.ts';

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
 * Adds an update to the shared sum, and returns its fingerprint mismatch, if any. Throws REPLICA_DRIFTED if the update is
 * not the next one of its origin.
 */
export function applyFrame(replica: Replica, origin: OriginKey, { frame, delta }: DecodedUpdate): Drift | null {
  const { from, to, fingerprint } = frame;
  const order = replica.apply({ origin, from, to, delta });
  if (order !== 'next') {
    const problem = `the update arrived out of order (${order})`;
    throw new MurmurError({ code: 'REPLICA_DRIFTED', origin, sequence: to, problem });
  }
  const isSame = fingerprint === null || sameFingerprint(fingerprint, replica.sum.originFingerprint(origin));
  return isSame ? null : { origin, sequence: to };
}
