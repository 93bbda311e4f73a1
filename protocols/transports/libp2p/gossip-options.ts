import { createHash } from 'node:crypto';
import type { GossipsubOpts } from '@libp2p/gossipsub';
import { MAX_GOSSIP_BYTES } from '../../network.ts';
import * as limits from './constants.ts';

/** A raw gossipsub message, before validation. */
type Message = Parameters<NonNullable<GossipsubOpts['fastMsgIdFn']>>[0];

/** gossipsub settings for status messages: a small mesh, and no retransmission. */
export const gossipOptions: Partial<GossipsubOpts> = {
  D: limits.GOSSIP_DEGREE,
  Dlo: limits.GOSSIP_DEGREE - 1,
  Dhi: limits.MAX_GOSSIP_DEGREE,
  Dscore: 1,
  Dout: 1,
  // Disable IHAVE gossip: the next status message replaces a lost one sooner than it could be requested.
  Dlazy: 0,
  gossipFactor: 0,
  floodPublish: true,
  // Enable peer exchange, so that a pruned peer is referred to others that it can dial.
  doPX: true,
  prunePeers: limits.EXCHANGED_PEERS,
  scoreThresholds: { acceptPXThreshold: 0 },
  allowPublishToZeroTopicPeers: true,
  fallbackToFloodsub: false,
  fastMsgIdFn: contentHash,
  maxInboundDataLength: MAX_GOSSIP_BYTES + limits.GOSSIP_ENVELOPE_BYTES,
  decodeRpcLimits: {
    maxSubscriptions: limits.MAX_GOSSIP_PARTS,
    maxMessages: limits.MAX_GOSSIP_PARTS,
    maxControlMessages: limits.MAX_GOSSIP_PARTS,
    maxIhaveMessageIDs: limits.MAX_GOSSIP_PARTS,
    maxIwantMessageIDs: limits.MAX_GOSSIP_PARTS,
    maxIdontwantMessageIDs: limits.MAX_GOSSIP_PARTS,
    maxPeerInfos: limits.MAX_GOSSIP_PARTS,
  },
  // Running many peers on one machine is normal, so do not penalize it.
  scoreParams: { IPColocationFactorWeight: 0 },
  // `Gossip` needs the signed form of its own messages, to send them to neighbors that the router does not know yet.
  emitSelf: true,
};

/**
 * Hashes a message's content and signature for duplicate detection. Without this, gossipsub verifies the signature of
 * every duplicate, which dominates the cost of gossip.
 */
function contentHash({ from, seqno, data, signature }: Message): string {
  const hash = createHash('sha256');
  for (const part of [from, seqno, data, signature]) if (part !== undefined) hash.update(part);
  return hash.digest('base64');
}
