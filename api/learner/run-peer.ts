import type { PeerResult, SwarmDefinition } from './definition.ts';
import type { RunPeerOptions } from './tcp-peer.ts';

/**
 * Runs one peer of a swarm over TCP until the run ends. The learner runs on this thread, so a round should not block it for more
 * than a few seconds. Throws CONFIG_INVALID, ADDRESS_UNAVAILABLE, JOIN_FAILED, MANIFEST_MISMATCH, TRAINING_DIVERGED.
 */
export async function runPeer(definition: SwarmDefinition, options: RunPeerOptions): Promise<PeerResult> {
  return (await import('./tcp-peer.ts')).runTcpPeer(definition, options);
}
