import { mean } from 'd3-array';
import { formatBytes } from '../src/support/format.ts';
import { BYTES_PER_MBIT } from '../src/support/units.ts';
import type { Benchmark } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { simulateNoisyLearners, simulateNoisyLoops } from './noise-swarms.ts';

const HOMES = { peers: 8, stepMs: 20, latencyMs: 10, uplinkMbits: 10, downlinkMbits: 100 };
const SWARM_SIZES = [4, 16, 64, 256];
const SWARM_LINK = { stepMs: 1_000, latencyMs: 10, uplinkMbits: 1 };

/** Simulates eight homes without and with a relay. */
export const forwarding: Benchmark = {
  name: 'forwarding',
  minutes: 7,
  isOptional: true,
  async run({ cachedOnly }) {
    if (cachedOnly) return NOT_MEASURED;
    const rows = [['relay', 'own updates per second', 'uploaded per second', 'ratio', 'final weights']];
    for (const relay of [{}, { relayMbits: 1000 }]) {
      const result = await simulateNoisyLoops({ parameters: 4e6, steps: 500 }, { ...HOMES, ...relay });
      const [published, sent] = [mean(result.publishedPerSecond)!, mean(result.sentPerSecond)!];
      const rates = [formatBytes(published), formatBytes(sent), (sent / published).toFixed(2)];
      rows.push(['relayMbits' in relay ? '1 Gbit/s' : 'none', ...rates, result.isOneModel ? 'identical' : 'different']);
    }
    return markdownTable(rows);
  },
};

/** Simulates ever larger swarms on the same slow uplink. */
export const swarmSize: Benchmark = {
  name: 'swarm-size',
  minutes: 8,
  isOptional: true,
  async run({ cachedOnly }) {
    if (cachedOnly) return NOT_MEASURED;
    const rows = [['peers', 'mean use of the uplink', 'highest', 'final weights']];
    const useOf = (rate: number) => `${Math.round((100 * rate) / BYTES_PER_MBIT / SWARM_LINK.uplinkMbits)}%`;
    for (const peers of SWARM_SIZES) {
      const { sentPerSecond: sent, isOneModel } = await simulateNoisyLearners(
        { parameters: 100_000, steps: 80 },
        peers,
        SWARM_LINK,
      );
      console.log(`${peers} peers: at most ${useOf(Math.max(...sent))}`);
      rows.push([String(peers), useOf(mean(sent)!), useOf(Math.max(...sent)), isOneModel ? 'identical' : 'different']);
    }
    return markdownTable(rows);
  },
};
