import type { Footprint } from '../../../peer/events/events.ts';

/**
 * The categories of traffic, with their labels in the report. Update traffic is divided into payload and headers using
 * the ratio in the peer's own published frames, because every subscriber receives each of those frames.
 */
export const wireKinds = {
  entries: 'update payloads',
  heads: 'update headers',
  replica: 'snapshots',
  credit: 'subscriptions and flow control',
  status: 'status gossip',
  hello: 'handshakes',
  upkeep: 'identify and ping',
  transport: 'encryption and multiplexing',
} as const;
export type WireKind = keyof typeof wireKinds;
export type WireBytes = Readonly<Record<WireKind, number>>;

/** The bytes that a peer has sent, by category. */
export function wireBytes({ sentByKind, publishedBytes, publishedPayloadBytes }: Footprint): WireBytes {
  const { updates, ...others } = sentByKind;
  const entries = publishedBytes > 0 ? Math.round((updates * publishedPayloadBytes) / publishedBytes) : 0;
  return { entries, heads: updates - entries, ...others };
}

export function addWireBytes(all: readonly WireBytes[]): WireBytes {
  const kinds = Object.keys(wireKinds) as WireKind[];
  const sum = (kind: WireKind) => all.reduce((total, bytes) => total + bytes[kind], 0);
  return Object.fromEntries(kinds.map((kind) => [kind, sum(kind)])) as WireBytes;
}
