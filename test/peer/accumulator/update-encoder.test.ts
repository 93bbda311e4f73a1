import { expect, test } from 'vitest';
import { ReplayedSidecar } from '../../../benchmarks/sidecar-replay.ts';
import { UpdateEncoder } from '../../../peer/accumulator/vectors/update-encoder.ts';
import { inlinePool } from '../../../src/kernels/job-pool.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { systemClock } from '../../../src/system/system-clock.ts';

const PARAMETERS = 30_000;
const TENSOR_SIZE = 10_000;

test.each([
  { rate: 0.05, partitions: 4, isStreamed: true },
  { rate: 1.25, partitions: 4, isStreamed: true },
  { rate: 0.1, partitions: 1, isStreamed: false },
  { rate: 1, partitions: 1, isStreamed: false },
  { rate: 8, partitions: 1, isStreamed: false },
  { rate: Number.POSITIVE_INFINITY, partitions: 1, isStreamed: false },
])('a receiver adds what leaves the residual, at $rate bits per entry in $partitions partitions', async (plan) => {
  const hostOf = (name: string) => new ReplayedSidecar(name, PARAMETERS, inlinePool, TENSOR_SIZE).host;
  const [sender, receiver] = [hostOf('sender'), hostOf('receiver')];
  const { origin, residual, sum, unit } = sender.accumulator;
  const received = receiver.accumulator.sum.values;
  const encoder = new UpdateEncoder(
    { host: sender, pool: inlinePool, clock: systemClock, random: seededRandom(2) },
    ReplayedSidecar.modelOf(PARAMETERS, TENSOR_SIZE).config,
  );
  const random = seededRandom(1);
  for (let round = 0; round < 2 * plan.partitions; round++) {
    residual.set(residual.map((value) => value + 1e-3 * random.normal() * Math.exp(random.normal())));
    const [residualBefore, receivedBefore] = [residual.slice(), received.slice()];

    const part = { partition: round % plan.partitions, partitions: plan.partitions, samples: 0 };
    const [frame] = await sender.publish([await encoder.encode(part, plan)]);
    await receiver.absorb([{ origin, bytes: frame!.bytes.slice() }]);

    const added = received.map((value, i) => value - receivedBefore[i]!);
    expect(added.some((value) => value !== 0)).toBe(true);
    expect(residual).toEqual(residualBefore.map((value, i) => value - added[i]! * unit));
    expect(received).toEqual(sum.values);
  }
});
