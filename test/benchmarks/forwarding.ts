import { simulateLoop } from '../../api/swarm/simulate-loop.ts';
import type { PeerEvent, Progress } from '../../peer/events/events.ts';
import { formatBytes } from '../../src/support/format.ts';
import { seededRandom } from '../../src/support/random.ts';
import type { Benchmark } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { mean } from './suite/mean.ts';

export interface HomesInit {
  readonly parameters: number;
  /** Scales all links, so that a test can do with a small model. */
  readonly scale: number;
  readonly hasRelay: boolean;
}

/** Means over the homes in the second half of the run, and whether all ended with one model. */
export interface HomesResult {
  readonly publishedPerSecond: number;
  readonly sentPerSecond: number;
  readonly isOneModel: boolean;
}

const HOMES = 8;
const STEP_MS = 20;
const STEPS = 800;

/** Simulates eight homes with 10 Mbit/s up and 100 down, whose steps are noise, and perhaps a relay with 1 Gbit/s. */
export async function simulateHomes({ parameters, scale, hasRelay }: HomesInit): Promise<HomesResult> {
  const random = seededRandom('steps');
  const noise = Float32Array.from({ length: 2 * parameters }, () => 1e-3 * (random.uniform() - 0.5));
  const points = new Map<string, (Progress & { atMs: number })[]>();
  const onEvent = (event: PeerEvent) => {
    if (event.type !== 'progress' || event.progress.samples < STEPS / 2 || event.progress.samples >= STEPS) return;
    points.set(event.peer, [...(points.get(event.peer) ?? []), { ...event.progress, atMs: event.atMs }]);
  };
  const links = { uplinkMbits: 10 * scale, downlinkMbits: 100 * scale, ...(hasRelay && { relayMbits: 1000 * scale }) };
  const summaries = await simulateLoop(
    async (join) => {
      const w = new Float32Array(parameters).fill(0.5);
      const swarm = await join({ tensors: { w }, optimizer: 'adaptive' });
      while (swarm.steps < STEPS) {
        const offset = random.below(parameters);
        for (let i = 0; i < parameters; i++) w[i]! += noise[offset + i]!;
        await swarm.step();
      }
      return swarm.finish();
    },
    { peers: HOMES, stepMs: STEP_MS, latencyMs: 10, ...links, onEvent },
  );
  const rateOf = (total: (progress: Progress) => number) =>
    mean(
      [...points.values()].map(
        (own) => (1000 * (total(own.at(-1)!) - total(own[0]!))) / (own.at(-1)!.atMs - own[0]!.atMs),
      ),
    );
  return {
    publishedPerSecond: rateOf(({ footprint }) => footprint!.publishedBytes),
    sentPerSecond: rateOf(({ bytesSent }) => bytesSent),
    isOneModel: summaries.every(({ complete, fingerprint }) => complete && fingerprint === summaries[0]!.fingerprint),
  };
}

export const forwarding: Benchmark = {
  name: 'forwarding',
  minutes: 3,
  async run({ cachedOnly }) {
    if (cachedOnly) return NOT_MEASURED;
    const rows = [['relay', 'updates per second', 'uploaded per second', 'ratio', 'final weights']];
    for (const hasRelay of [false, true]) {
      const result = await simulateHomes({ parameters: 4e6, scale: 1, hasRelay });
      const { publishedPerSecond: published, sentPerSecond: sent, isOneModel } = result;
      const rates = [formatBytes(published), formatBytes(sent), (sent / published).toFixed(2)];
      rows.push([hasRelay ? '1 Gbit/s' : 'none', ...rates, isOneModel ? 'identical' : 'different']);
    }
    return markdownTable(rows);
  },
};
