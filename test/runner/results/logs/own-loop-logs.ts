import type { PeerEvent } from '../../../../peer/events/events.ts';
import { START_MS } from './swarm-logs.ts';

export interface OwnLoopPeer {
  /** The values logged at each step. Training starts after 5 s, and each step takes 1 s. */
  readonly logged: readonly Readonly<Record<string, number>>[];
  /** The final fingerprint, or null if the peer dies before it finishes. */
  readonly fingerprint?: string | null;
}

/** Builds the events of each peer of a user's own training loop. A peer sends 100 bytes per step. */
export function ownLoopEvents(peers: readonly OwnLoopPeer[], name = 'tiny', startMs = START_MS): PeerEvent[][] {
  const names = peers.map((_, shard) => `${name}-${shard}`);
  return peers.map(({ logged, fingerprint = 'ab' }, shard) => {
    const at = (seconds: number) => ({ atMs: startMs + 1000 * seconds, peer: names[shard]! });
    const steps = logged.length;
    const report = {
      ...{ rounds: steps, samples: steps, localSteps: steps, accuracy: null, latentAccuracy: null, file: null },
      ...{ replicaBytes: 0, denseBytes: 4000, computeSeconds: 1, codecSeconds: 1, evaluationSeconds: 0 },
      ...{ blockedSeconds: 0, longestBlockSeconds: 0, bytesSent: 100 * steps, bytesReceived: 100 * steps },
      ...{ updateAgeSeconds: null, published: steps, applied: {}, fingerprintHolds: true, vector: { 'a/1': 5 } },
      ...{ invalidMessages: 0, footprint: null },
    };
    const events: PeerEvent[] = [
      {
        ...at(0),
        type: 'listening',
        manifest: `digest of ${name}`,
        run: { name, peers: peers.length, parameters: 1000 },
        shard,
        addresses: [],
      },
      // This count includes frozen parameters.
      { ...at(1), type: 'ready', shard, backend: 'pytorch', parameters: 5000, shardSamples: 0, testSamples: null },
      ...names
        .filter((_, other) => other !== shard)
        .map(
          (member): PeerEvent => ({ ...at(2), type: 'member', member, state: 'joined', shard: null, address: null }),
        ),
      { ...at(5), type: 'started', members: peers.length },
      ...logged.map((values, index): PeerEvent => {
        const step = index + 1;
        return {
          ...at(5 + step),
          type: 'logged',
          step,
          swarmSamples: step * peers.length,
          bytesSent: 100 * step,
          values,
        };
      }),
    ];
    if (fingerprint === null) return events;
    return [
      ...events,
      { ...at(5 + steps), type: 'finishing', reason: 'done' },
      { ...at(6 + steps), type: 'finished', report: { ...report, fingerprint } },
    ];
  });
}

export const losses = (...values: readonly number[]) => values.map((loss) => ({ loss }));

export const jsonLines = (events: readonly PeerEvent[]) => events.map((event) => `${JSON.stringify(event)}\n`).join('');
