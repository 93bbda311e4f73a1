import * as z from 'zod';
import { MAX_PEERS } from '../../src/config/swarm-config.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import { packTuple } from '../flat-tuple.ts';
import { countField, decodeTuple, MAX_COUNT, vectorField } from '../tuples.ts';
import { MAX_INCARNATIONS } from '../updates/constants.ts';

/** A publisher holds one channel of this protocol open for as long as it wants its updates forwarded. See README.md. */
export const FORWARD_PROTOCOL = '/murmuration/forward/1';
/** Enough for the names of `MAX_INCARNATIONS` origins. */
export const MAX_REQUEST_BYTES = 2 ** 14;
export const MAX_OFFER_BYTES = 16;
/** A forwarder renews its offer at this interval. Either side gives up on a channel that is silent for the timeout. */
export const OFFER_INTERVAL_MS = 1_000;
export const FORWARD_TIMEOUT_MS = 10_000;

export interface ForwardRequest {
  /** The number of peers that need each update. */
  readonly receivers: number;
  /** How far the publisher has come under each of its origins. Only later updates are forwarded. */
  readonly vector: readonly (readonly [OriginKey, number])[];
}

const requestSchema = z.tuple([z.int().min(1).max(MAX_PEERS), vectorField(MAX_INCARNATIONS)]);
const offerSchema = z.tuple([countField]);

export function encodeRequest({ receivers, vector }: ForwardRequest): Uint8Array {
  return packTuple([receivers, vector]);
}

/** Throws MESSAGE_INVALID. */
export function decodeRequest(bytes: Uint8Array): ForwardRequest {
  const [receivers, vector] = decodeTuple('forward request', bytes, requestSchema, MAX_REQUEST_BYTES);
  return { receivers, vector };
}

/** An offer is the rate, in bytes per second, at which the publisher may publish. */
export function encodeOffer(bytesPerSecond: number): Uint8Array {
  return packTuple([Math.min(MAX_COUNT, Math.round(bytesPerSecond))]);
}

/** Throws MESSAGE_INVALID. */
export function decodeOffer(bytes: Uint8Array): number {
  return decodeTuple('forward offer', bytes, offerSchema, MAX_OFFER_BYTES)[0];
}
