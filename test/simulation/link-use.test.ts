/** @module-tag slow */
import { describe, expect, test } from 'vitest';
import { simulateLoop } from '../../api/swarm.ts';
import type { PeerEvent } from '../../peer/events/events.ts';
import { seededRandom } from '../../src/support/random.ts';
import { BYTES_PER_MBIT } from '../../src/support/units.ts';
import type { ScenarioDefinition } from '../../trainer/resolver/define-scenario.ts';
import { runVirtualSwarm } from '../support/trainer-swarm.ts';
import { digits, perceptron, prepared } from './small-swarm.ts';

const { dataset, samples } = digits({ train: 6000, test: 200 }, 100);
const BATCH_SIZE = 4;
const STEP_MS = 100;

interface Run extends Partial<ScenarioDefinition> {
  steps: number;
  bytesPerSecond?: number;
}

async function train({ steps, peers = 2, bytesPerSecond, ...fields }: Run) {
  const { manifest, compute } = await prepared({
    name: 'link-use',
    peers,
    model: () => perceptron(48),
    training: { batchSize: BATCH_SIZE, learningRate: 0.01 },
    evaluation: { everySamples: 1e9 },
    limits: { samples: peers * steps * BATCH_SIZE },
    ...fields,
  });
  const link = { latencyMs: 5, ...(bytesPerSecond && { bytesPerSecond }) };
  const init = { manifest, link, model: { stepMs: STEP_MS, evaluationMs: 5 } };
  const { events } = await runVirtualSwarm({ compute, dataset, samples }, init).finally(() => compute.dispose());
  return events;
}

/** Returns the bytes that the first peer has sent per step, between two fractions of its run. */
function bytesPerStep(events: readonly PeerEvent[], from: number, to: number, batchSize = BATCH_SIZE): number {
  const all = events.flatMap((event) =>
    event.type === 'progress' && event.peer === events[0]!.peer ? event.progress : [],
  );
  const part = all.filter(
    ({ samples }) => samples >= from * all.at(-1)!.samples && samples <= to * all.at(-1)!.samples,
  );
  const [first, last] = [part[0]!, part.at(-1)!];
  return (batchSize * (last.bytesSent - first.bytesSent)) / (last.samples - first.samples);
}

describe('a pruned peer', () => {
  const pruned = (density: number) => ({ compression: { enabled: true, density, levels: 16 } });

  test('sends in proportion to its density on a fast link, but not before pruning begins', async () => {
    const density = 0.1;
    const [dense, events] = [await train({ steps: 400 }), await train({ steps: 400, ...pruned(density) })];
    expect(bytesPerStep(events, 0.05, 0.24) / bytesPerStep(dense, 0.05, 0.24)).toBeCloseTo(1, 2);
    const share = bytesPerStep(events, 0.62, 0.98) / bytesPerStep(dense, 0.62, 0.98);
    expect(share).toBeLessThan(1.3 * density);
    expect(share).toBeGreaterThan(0.7 * density);
  });

  test('sends as much as a dense peer if the budget already allows less', async () => {
    const run = { steps: 300, exchange: { budgetBytesPerSecond: 3000 } };
    const [dense, sparse] = [await train(run), await train({ ...run, ...pruned(0.5) })];
    expect(bytesPerStep(sparse, 0.62, 0.98) / bytesPerStep(dense, 0.62, 0.98)).toBeCloseTo(1, 1);
  });

  test('sends in proportion to its density in an own loop', async () => {
    const lateBytesPerStep = async (form: { sparsity?: number; include?: string }) => {
      const events: PeerEvent[] = [];
      await simulateLoop(
        async (joinSwarm, shard) => {
          const random = seededRandom(shard);
          const w = Float32Array.from({ length: 2 ** 16 }, (_, i) => Math.sin(i));
          const swarm = await joinSwarm({ tensors: { w }, maxSteps: 300, ...form });
          while (!swarm.done) {
            for (let i = 0; i < w.length; i++) w[i]! += 1e-3 * (random.uniform() - 0.5);
            await swarm.step();
          }
          await swarm.finish();
        },
        { peers: 2, stepMs: STEP_MS, uplinkMbits: 1000, onEvent: (event) => events.push(event) },
      );
      return bytesPerStep(events, 0.62, 0.95, 1);
    };
    expect((await lateBytesPerStep({ sparsity: 0.75, include: 'w' })) / (await lateBytesPerStep({}))).toBeLessThan(
      1.3 * 0.25,
    );
  });
});

describe('peers with enough to send', () => {
  test.each([
    [0.1, 150],
    [1, 5],
  ])(
    'fill uplinks of %f Mbit/s with %i ms of latency, and choose no equally slow forwarder',
    async (uplinkMbits, latencyMs) => {
      const events: PeerEvent[] = [];
      const [steps, stepMs] = [600, 50];
      const source = seededRandom('noise');
      const noise = Float32Array.from({ length: 2 ** 17 }, () => source.normal());
      await simulateLoop(
        async (joinSwarm, shard) => {
          const [w, random] = [new Float32Array(2 ** 16), seededRandom(shard)];
          const swarm = await joinSwarm({ tensors: { w }, onWarning: () => {} });
          while (swarm.steps < steps) {
            const step = noise.subarray(random.below(w.length));
            for (let i = 0; i < w.length; i++) w[i]! += 1e-3 * step[i]!;
            await swarm.step();
          }
          await swarm.leave();
        },
        { peers: 4, stepMs, uplinkMbits, latencyMs, onEvent: (event) => events.push(event) },
      );
      const share = (1000 * bytesPerStep(events, 0.1, 0.95, 1)) / stepMs / (BYTES_PER_MBIT * uplinkMbits);
      expect(share).toBeGreaterThan(0.9);
      expect(share).toBeLessThan(1.05);
      expect(events.filter(({ type }) => type === 'forwarding')).toEqual([]);
    },
  );
});

describe('ako', () => {
  test('fills at least half of a link, and keeps up', async () => {
    const bytesPerSecond = 250_000;
    const events = await train({ steps: 100, peers: 4, bytesPerSecond, exchange: { strategy: 'ako' } });
    expect((1000 * bytesPerStep(events, 0, 1)) / STEP_MS).toBeGreaterThan(bytesPerSecond / 2);
    expect(events.filter(({ type }) => type === 'warning')).toEqual([]);
    for (const event of events) if (event.type === 'finished') expect(event.report.blockedSeconds).toBe(0);
  });

  test('keeps the partitions that are set', async () => {
    const events = await train({ steps: 60, exchange: { strategy: 'ako', partitions: 4 } });
    // A quarter of the model in float32 has one byte per parameter.
    expect(bytesPerStep(events, 0, 1) / (795 * 48)).toBeCloseTo(1, 1);
  });
});
