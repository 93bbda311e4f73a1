import { createHash } from 'node:crypto';
import type { GossipsubOpts } from '@libp2p/gossipsub';
import { MAX_GOSSIP_BYTES } from '../../network.ts';
import * as limits from './constants.ts';

/** As it comes over the wire, before anything of it is believed. */
type Message = Parameters<NonNullable<GossipsubOpts['fastMsgIdFn']>>[0];

/** How statuses travel: small meshes, in which everything is said once. */
export const gossipOptions: Partial<GossipsubOpts> = {
  D: limits.GOSSIP_DEGREE,
  Dlo: limits.GOSSIP_DEGREE - 1,
  Dhi: limits.MAX_GOSSIP_DEGREE,
  Dscore: 1,
  Dout: 1,
  // No lists of what was heard: a lost status is replaced by the next one sooner than it could be asked for.
  Dlazy: 0,
  gossipFactor: 0,
  floodPublish: true,
  // Who may not join a full peer's neighborhood is told of others, whom it dials.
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
  // Many peers of one machine are no attack here.
  scoreParams: { IPColocationFactorWeight: 0 },
  // So a message is told of as it was signed, for those whom the router cannot reach yet.
  emitSelf: true,
};

/**
 * Tells a message that was here before by what it holds, signature included. gossipsub's own way is to verify the signature
 * of every copy first, which is most of what gossip costs.
 */
function contentHash({ from, seqno, data, signature }: Message): string {
  const hash = createHash('sha256');
  for (const part of [from, seqno, data, signature]) if (part !== undefined) hash.update(part);
  return hash.digest('base64');
}
