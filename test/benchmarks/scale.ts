import { join } from 'node:path';
import { formatBytes, formatCount, formatSeconds } from '../../src/support/format.ts';
import type { Benchmark } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { cacheOutput, readCachedOutput } from './commands.ts';

const SCRIPT = 'python/benchmarks/scale.py';
const RUNS = [
  { file: 'two-peers.jsonl', args: ['10e6', '100e6', '500e6'] },
  { file: 'one-peer.jsonl', args: ['1e9', '--peers', '1'] },
];

/** The line that the script prints for each peer. */
interface PeerResult {
  readonly parameters: number;
  readonly join_seconds: number;
  readonly sync_ms: number;
  readonly sync_copies: number;
  readonly peak_mb: number;
  readonly bytes_per_parameter: number;
}

/** Measures the memory and the sync time of a user's own loop with large models. */
export const scale: Benchmark = {
  name: 'scale',
  minutes: 10,
  async run({ out, python, cachedOnly }) {
    const results: PeerResult[] = [];
    for (const { file, args } of RUNS) {
      if (!cachedOnly) await cacheOutput(join(out, file), [python, SCRIPT, ...args]);
      results.push(...(await readCachedOutput<PeerResult>(join(out, file))));
    }
    const sizes = new Set(results.flatMap(({ parameters }) => parameters ?? []));
    if (sizes.size === 0) return NOT_MEASURED;
    return markdownTable([
      ['parameters', 'peers', 'time to join', 'pause per sync', 'in copies', 'peak memory', 'bytes per parameter'],
      ...[...sizes].map((size) => formatRow(results.filter(({ parameters }) => parameters === size))),
    ]);
  },
};

function formatRow(peers: readonly PeerResult[]): string[] {
  const worst = (field: keyof PeerResult) => Math.max(...peers.map((peer) => peer[field]));
  return [
    formatCount(worst('parameters')),
    String(peers.length),
    formatSeconds(worst('join_seconds')),
    formatSeconds(worst('sync_ms') / 1000),
    worst('sync_copies').toFixed(1),
    formatBytes(worst('peak_mb') * 1e6),
    worst('bytes_per_parameter').toFixed(1),
  ];
}
