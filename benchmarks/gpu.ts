import { join } from 'node:path';
import type { Benchmark } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { cacheOutput, execCommand, readCachedOutput } from './commands.ts';

const SCRIPT = 'python/benchmarks/gpu_loop.py';
const CASES = [
  { parameters: 124e6, dtype: 'float32', stepMs: 150, mbits: 100, steps: 100 },
  { parameters: 350e6, dtype: 'bfloat16', stepMs: 500, mbits: 20, steps: 40 },
  { parameters: 25e6, dtype: 'float32', stepMs: 50, mbits: 1000, steps: 240 },
  { parameters: 110e6, dtype: 'float32', stepMs: 200, mbits: 50, steps: 100, hasStreams: false },
];

/** The line that the script prints for each peer. */
interface PeerResult {
  readonly slowdown: number;
  readonly measured_blocked: number;
  readonly logged_blocked: number;
  readonly syncs_per_step: number;
  readonly pass_steps: number;
  readonly bytes_per_parameter: number;
}

/** Measures how much two real peers slow down loops on a simulated GPU. */
export const gpu: Benchmark = {
  name: 'gpu',
  minutes: 8,
  async run({ out, python, cachedOnly }) {
    const rows: string[][] = [];
    for (const { parameters, dtype, stepMs, mbits, steps, hasStreams = true } of CASES) {
      const flags = [`--dtype=${dtype}`, `--step-seconds=${stepMs / 1000}`, `--mbits=${mbits}`, `--steps=${steps}`];
      const file = join(out, `${parameters}.jsonl`);
      const script = [python, SCRIPT, String(parameters), ...flags, ...(hasStreams ? [] : ['--no-streams'])];
      if (!cachedOnly) await cacheOutput(file, [...execCommand(2, out), ...script]);
      const peers = await readCachedOutput<PeerResult>(file);
      const setup = `${parameters / 1e6} M, ${dtype}, ${stepMs} ms, ${mbits} Mbit/s${hasStreams ? '' : ', no side streams'}`;
      if (peers.length > 0) rows.push([setup, ...figuresOf(peers)]);
    }
    const titles = ['slowdown', 'blocked: measured, logged', 'steps per sync', 'steps per pass', 'bytes per parameter'];
    return rows.length === 0 ? NOT_MEASURED : markdownTable([['two peers', ...titles], ...rows]);
  },
};

function figuresOf(peers: readonly PeerResult[]): string[] {
  const worst = (field: keyof PeerResult) => Math.max(...peers.map((peer) => peer[field]));
  const percent = (share: number) => `${(100 * share).toFixed(1)}%`;
  const slowest = peers.find(({ slowdown }) => slowdown === worst('slowdown'))!;
  return [
    percent(slowest.slowdown),
    `${percent(slowest.measured_blocked)}, ${percent(slowest.logged_blocked)}`,
    (1 / Math.min(...peers.map((peer) => peer.syncs_per_step))).toFixed(1),
    worst('pass_steps').toFixed(0),
    worst('bytes_per_parameter').toFixed(1),
  ];
}
