import { encodeFrame } from '../../protocols/updates/frame.ts';
import type { ReadUpdate } from '../../protocols/updates/update-reader.ts';
import { sameFingerprint } from '../../src/sum/fingerprint.ts';
import { MurmurError } from '../../src/support/errors.ts';
import type { Publication } from './publisher.ts';
import type { Replica } from './replica.ts';
import type { ArrivedFrame, Drift } from './replica-host.ts';

/** Every this many frames an origin adds the hash of all it has published, so that each peer can check its own S. */
const FINGERPRINT_EVERY = 16;

/** What is told of a publication beside its content. */
export interface PublicationMark {
  readonly sequence: number;
  /** Samples that this peer has trained on, over all its processes. */
  readonly samples: number;
  readonly publishedAtMs: number;
  /** Whether others can tell what of their sum came from this peer, and so check it by a hash. */
  readonly isTraceable: boolean;
}

/** The frame of what `replica` has just published. */
export function frameOf({ sum, origin }: Replica, publication: Publication, mark: PublicationMark): Uint8Array {
  const { partition, partitions, code, encoded, residualMs } = publication;
  const { sequence, samples, publishedAtMs, isTraceable } = mark;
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
 * Adds frames to S. Their order is the caller's promise; that S still equals its updates is checked here, and what differs is
 * told. Throws MESSAGE_INVALID, and REPLICA_DRIFTED where the order is none.
 */
export function absorb(
  replica: Replica,
  arrived: readonly ArrivedFrame[],
  read: (frame: ArrivedFrame) => ReadUpdate,
): readonly Drift[] {
  const drifts: Drift[] = [];
  for (const each of arrived) {
    const { origin } = each;
    const { frame, delta } = read(each);
    const { from, to, fingerprint } = frame;
    const standing = replica.apply({ origin, from, to, delta });
    if (standing !== 'next') {
      const problem = `arrived out of order (${standing})`;
      throw new MurmurError({ code: 'REPLICA_DRIFTED', origin, sequence: to, problem });
    }
    if (fingerprint !== null && !sameFingerprint(fingerprint, replica.sum.originFingerprint(origin))) {
      drifts.push({ origin, sequence: to });
    }
  }
  return drifts;
}
