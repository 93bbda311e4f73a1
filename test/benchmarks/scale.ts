import { join } from 'node:path';
import { formatBytes, formatCount, formatSeconds } from '../../src/support/format.ts';
import type { Benchmark } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { cacheOutput, readCachedOutput } from './commands.ts';

const SCRIPT = 'python/benchmarks/scale.py';
const SIZES = ['100e6', '500e6'];

/** The line that the script prints for each peer. */
interface PeerResult {
  readonly parameters: number;
  readonly join_seconds: number;
  readonly sync_ms: number;
  readonly sync_copies: number;
  readonly slowest_sync_copies: number;
  readonly peak_mb: number;
  readonly bytes_per_parameter: number;
}

/** Measures the memory and the sync time of a user's own loop with large models. */
export const scale: Benchmark = {
  name: 'scale',
  minutes: 5,
  async run({ out, python, cachedOnly }) {
    const file = join(out, 'two-peers.jsonl');
    if (!cachedOnly) await cacheOutput(file, [python, SCRIPT, ...SIZES]);
    const results = await readCachedOutput<PeerResult>(file);
    const sizes = new Set(results.flatMap(({ parameters }) => parameters ?? []));
    if (sizes.size === 0) return NOT_MEASURED;
    return markdownTable([
      ['parameters', 'time to join', 'mean pause', 'in copies', 'longest', 'peak memory', 'bytes per parameter'],
      ...[...sizes].map((size) => formatRow(results.filter(({ parameters }) => parameters === size))),
    ]);
  },
};

function formatRow(peers: readonly PeerResult[]): string[] {
  const worst = (field: keyof PeerResult) => Math.max(...peers.map((peer) => peer[field]));
  return [
    formatCount(worst('parameters')),
    formatSeconds(worst('join_seconds')),
    formatSeconds(worst('sync_ms') / 1000),
    worst('sync_copies').toFixed(2),
    worst('slowest_sync_copies').toFixed(2),
    formatBytes(worst('peak_mb') * 1e6),
    worst('bytes_per_parameter').toFixed(1),
  ];
}
