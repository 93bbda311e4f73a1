import { createHash } from 'node:crypto';
import type { Channel, Network } from '../../protocols/network.ts';
import { maxSnapshotBytes, SNAPSHOT_PROTOCOL } from '../../protocols/snapshot/constants.ts';
import type { EncodedSnapshot } from '../../protocols/snapshot/recent-snapshots.ts';
import {
  type FetchedSnapshot,
  fetchSnapshot,
  type SnapshotFetchInit,
} from '../../protocols/snapshot/snapshot-fetch.ts';
import { SnapshotSource, type SnapshotSourceInit } from '../../protocols/snapshot/snapshot-source.ts';
import { seededRandom } from '../../src/support/random.ts';
import type { Clock } from '../../src/system/clock.ts';

export const snapshotVector = [['s/0000000000000001', 7]] as const;
export const snapshotSamples = [
  ['s', 700],
  ['other', 300],
] as const;

/** Bytes that stand for a snapshot: a transfer does not look into it. */
export function snapshotBytes(length: number, seed: number | string = 1): Uint8Array {
  const random = seededRandom(seed);
  return new Uint8Array(
    Uint32Array.from({ length: Math.ceil(length / 4) }, () => random.below(2 ** 32)).buffer,
    0,
    length,
  );
}

export function encodedSnapshot(
  bytes: Uint8Array,
  vector: EncodedSnapshot['vector'] = snapshotVector,
): EncodedSnapshot {
  return { bytes, vector, hash: createHash('sha256').update(bytes).digest('hex') };
}

/** A source of one snapshot, or of what `init` says, that admits everyone. */
export function serveReplica(
  network: Network,
  clock: Clock,
  bytes: Uint8Array,
  init: Partial<SnapshotSourceInit> = {},
): { readonly source: SnapshotSource; readonly invalid: string[] } {
  const invalid: string[] = [];
  const source = new SnapshotSource(
    { network, clock },
    {
      admits: () => true,
      snapshot: async () => encodedSnapshot(bytes),
      samples: () => snapshotSamples,
      onInvalid: (peer, problem) => invalid.push(`${peer}: ${problem}`),
      ...init,
    },
  );
  source.start();
  return { source, invalid };
}

/** Fetches whatever there is of a model of two million parameters. */
export function fetchFrom(
  source: string,
  components: { network: Network; clock: Clock },
  init: Partial<SnapshotFetchInit> = {},
): Promise<FetchedSnapshot | null> {
  return fetchSnapshot(components, {
    source,
    maxSnapshotBytes: maxSnapshotBytes(2_000_000),
    wants: () => true,
    signal: new AbortController().signal,
    ...init,
  });
}

/** The network as it is, with all channels for replicas that it opens in sight. */
export function watched(network: Network, opened: (channel: Channel) => void): Network {
  return new Proxy(network, {
    get(target, name) {
      const value: unknown = Reflect.get(target, name, target);
      if (typeof value !== 'function') return value;
      if (name !== 'open') return value.bind(target);
      return async (...request: Parameters<Network['open']>) => {
        const channel = await target.open(...request);
        if (request[1] === SNAPSHOT_PROTOCOL) opened(channel);
        return channel;
      };
    },
  });
}
