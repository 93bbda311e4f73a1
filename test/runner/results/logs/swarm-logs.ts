import { resolveScenario } from '../../../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../../../trainer/resolver/manifest.ts';

export const START_MS = Date.UTC(2026, 2, 1, 12);
/** The parameter count of `mlp-100`. */
const PARAMETERS = 79_510;

export const manifest = await manifestOf(
  resolveScenario({
    name: 'by-hand',
    model: 'mlp-100',
    peers: 3,
    exchange: { strategy: 'partial' },
    target: { value: 0.9 },
    limits: { samples: 100_000 },
  }),
  '/',
);

export interface ToldPeer {
  readonly name: string;
  readonly shard: number;
  /** How far the peer's clock is ahead. */
  readonly aheadMs?: number;
  readonly ages?: { readonly p50: number; readonly p99: number };
}

interface LogOptions {
  readonly startMs?: number;
  /** Whether peers report clock offsets, which older logs lack. */
  readonly leads?: boolean;
  readonly parameters?: number;
  /** The digest of the manifest that the peers used. */
  readonly digest?: string;
}

const last = { rounds: 100, samples: 10_000, accuracy: 0.92, latentAccuracy: 0.92, bytesSent: 900, bytesReceived: 900 };

/** Builds one log per peer. All peers start to train after 2 s, reach the target after 9 s and exit after 12 s. */
export function swarmLogs(
  peers: readonly ToldPeer[],
  { startMs = START_MS, leads = true, parameters, digest }: LogOptions = {},
) {
  return peers.map(({ name, shard, aheadMs = 0, ages = { p50: 0.2, p99: 0.9 } }) => {
    const others = peers.filter((peer) => peer.name !== name);
    const wayMs = 3 + shard;
    const clockLeadsMs = Object.fromEntries(
      others.map((other) => [other.name, aheadMs - (other.aheadMs ?? 0) + wayMs]),
    );
    const applied = Object.fromEntries(others.map((other) => [other.name, 50]));
    const at = (seconds: number, type: string, fields: object = {}) =>
      JSON.stringify({ atMs: startMs + aheadMs + 1000 * seconds, peer: name, type, ...fields });
    const progress = (step: number) => ({
      ...{ round: 10 * step, samples: 1000 * step, swarmSamples: 3000 * step, samplesPerSecond: 1000, loss: 0.1 },
      ...{ accuracy: 0.1 * step, latentAccuracy: 0.1 * step, bytesSent: 90 * step, bytesReceived: 90 * step },
      ...{ updateAgeSeconds: ages, published: 5 * step, applied, members: peers.length, lookahead: 'auto' },
      ...(leads ? { clockLeadsMs } : {}),
    });
    return [
      at(0.1 * shard, 'listening', {
        shard,
        addresses: [`/ip4/10.0.0.${shard + 1}/tcp/4001/p2p/${name}`],
        manifest: digest,
      }),
      ...others.map((other) => at(1 + 0.01 * shard, 'member', { member: other.name, state: 'joined' })),
      at(1.5, 'ready', { backend: 'wasm', parameters: parameters ?? PARAMETERS, shardSamples: 100, testSamples: 100 }),
      at(2, 'started', { members: peers.length }),
      ...[1, 2, 3, 4, 5, 6, 7].map((step) => at(2 + step, 'progress', { progress: progress(step) })),
      at(9 + 0.1 * shard, 'converged', { swarmSamples: 27_000, bytesSent: 800 }),
      at(10, 'finishing', { reason: 'target' }),
      at(12, 'finished', { report: { ...last, ...reportRest, updateAgeSeconds: ages, applied } }),
    ];
  });
}

const reportRest = {
  ...{ localSteps: 400, file: null, replicaBytes: 400, denseBytes: 400, computeSeconds: 6, codecSeconds: 1 },
  ...{ evaluationSeconds: 1, blockedSeconds: 0, longestBlockSeconds: 0, published: 50, invalidMessages: 0 },
  ...{ fingerprint: 'ab', fingerprintHolds: true, vector: { 'a/1': 50, 'b/1': 50, 'c/1': 50 } },
};

export const abc: readonly ToldPeer[] = [
  { name: 'a', shard: 0 },
  { name: 'b', shard: 1 },
  { name: 'c', shard: 2 },
];
