import { deltaNorm } from '../../src/sum/delta.ts';
import { type OriginKey, peerOf } from '../../src/sum/origin.ts';
import { invalidMessage } from '../../src/support/errors.ts';
import type { Signer } from '../network.ts';
import { decodeFrame, encodeFrame, type Frame, type FrameContext } from './frame.ts';
import type { DecodedUpdate, UpdateReader } from './update-reader.ts';

/** The context for signing and verifying frames. */
export interface Signing {
  /** The digest of the run's manifest. Signing it prevents replaying an update in another run. */
  readonly run: string;
  readonly signer: Signer;
}

/** A reader for untrusted swarms, which also verifies each update's signature and enforces the norm limit. */
export class GuardedReader implements UpdateReader {
  readonly #reader: UpdateReader;
  readonly #guard: Signing & { readonly longest: number };

  /** @param guard `longest` is the maximum L2 norm of an update, in fixed-point units */
  constructor(reader: UpdateReader, guard: Signing & { readonly longest: number }) {
    this.#reader = reader;
    this.#guard = guard;
  }

  read(origin: OriginKey, bytes: Uint8Array, nowMs: number): DecodedUpdate {
    const read = this.#reader.read(origin, bytes, nowMs);
    const { frame, delta } = read;
    const { signature } = frame;
    const { run, signer, longest } = this.#guard;
    if (frame.to - frame.from !== 1)
      throw invalidMessage('frame', 'span', 'merged updates are not allowed in an untrusted swarm');
    if (deltaNorm(delta) > longest)
      throw invalidMessage('frame', 'magnitudes', "the update's norm exceeds the limit for this run");
    const isOwn = signature !== null && signer.verify(peerOf(origin), signedPart(run, origin, frame), signature);
    if (!isOwn) throw invalidMessage('frame', 'signature', "is missing or was not made with the origin's key");
    return read;
  }
}

/** Returns one of this peer's own frames with a signature added. */
export function signedFrame(
  { origin, bytes }: { readonly origin: OriginKey; readonly bytes: Uint8Array },
  { run, signer }: Signing,
  context: FrameContext,
): Uint8Array {
  const frame = decodeFrame(bytes, context);
  return encodeFrame({ ...frame, signature: signer.sign(signedPart(run, origin, frame)) });
}

/** Returns the bytes that a signature covers: the run, the origin, and the unsigned frame. */
function signedPart(run: string, origin: OriginKey, frame: Frame): Uint8Array {
  return Buffer.concat([
    Buffer.from(`murmuration update\n${run}\n${origin}\n`),
    encodeFrame({ ...frame, signature: null }),
  ]);
}
