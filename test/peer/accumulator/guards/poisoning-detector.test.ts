import { describe, expect, test } from 'vitest';
import { MAX_WATCHED, PoisoningDetector } from '../../../../peer/accumulator/guards/poisoning-detector.ts';
import { Accumulator } from '../../../../peer/accumulator/vectors/accumulator.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import type { Minibatch } from '../../../../trainer/data/dataset.ts';
import { trialsFrom } from '../../../../trainer/learner/loss-probe.ts';

const SIZE = 8;
const unit = 2 ** -16;
/** An ordinary round. A check is due after eight of them. */
const round = { loss: 1, samples: 1024 };

/** The loss is lowest when all weights are 1. Each sample has a slightly different optimum. */
const model = {
  loss: async (weights: Float32Array, { inputs, count }: Minibatch) => {
    let loss = 0;
    for (let i = 0; i < count * SIZE; i++) loss += (weights[i % SIZE]! - 1 - inputs[i]!) ** 2;
    return loss / count;
  },
};

function watched() {
  const random = seededRandom(3);
  const read = (_index: number, into: Float32Array, at: number) => {
    for (let i = 0; i < SIZE; i++) into[at + i] = 0.1 * random.normal();
  };
  const train = { count: 64, labels: new Int32Array(64), read };
  const shard = Uint32Array.from({ length: 64 }, (_, index) => index);
  const init = { unit, origin: 'me/0000000000000001', hashSeed: 1 };
  const accumulator = new Accumulator(new Int32Array(SIZE), init);
  const trials = trialsFrom(model, { train, sampleShape: [SIZE], targetSize: 1 }, shard, random);
  const watch = new PoisoningDetector(accumulator, trials);
  const sequences = new Map<string, number>();
  const publish = (peer: string, value: number) => {
    const from = sequences.get(peer) ?? 0;
    sequences.set(peer, from + 1);
    const delta = { positions: null, offset: 0, values: new Int32Array(SIZE).fill(value / unit) };
    const origin = `${peer}/0000000000000001`;
    accumulator.apply({ origin, from, to: from + 1, delta });
    watch.applied(origin, delta);
  };
  const pass = async (steps: Readonly<Record<string, number>>) => {
    let harmful: readonly string[] | null = null;
    for (let turn = 0; turn < 8; turn++) {
      for (const [peer, value] of Object.entries(steps)) publish(peer, value);
      if (watch.onRoundEnd(round)) harmful = await watch.findHarmful();
    }
    return harmful;
  };
  return { watch, accumulator, publish, pass };
}

describe('a harmful peer', () => {
  test('is detected if it makes the model worse, and helpful peers are not', async () => {
    const { pass } = watched();
    expect(await pass({ a: 0.01, b: 0.01, c: 0.01 })).toEqual([]);
    expect(await pass({ a: 0.01, b: 0.01, c: -0.01 })).toEqual(['c']);
  });

  test('is detected immediately if the loss spikes', async () => {
    const { watch, publish } = watched();
    for (const turn of [1, 2, 3, 4]) {
      for (const peer of ['a', 'b']) publish(peer, 0.01);
      publish('c', -turn);
      expect(watch.onRoundEnd({ loss: 1, samples: 32 })).toBe(false);
    }
    expect(watch.onRoundEnd({ loss: 5, samples: 32 })).toBe(true);
    expect(await watch.findHarmful()).toEqual(['c']);
  });

  test('has its updates reverted in equal parts by the other peers, including late ones', async () => {
    const { watch, accumulator, publish, pass } = watched();
    await pass({ a: 0.01, b: 0.01, c: -0.01 });
    await watch.expel(['c'], 4);
    for (const value of accumulator.residual) expect(value).toBeCloseTo(0.08 / 4, 3);
    publish('c', -0.04);
    for (const value of accumulator.residual) expect(value).toBeCloseTo(0.12 / 4, 3);
  });

  test('does not have its helpful updates reverted', async () => {
    const { watch, accumulator, pass } = watched();
    await pass({ a: 0.01, b: 0.01, c: 0.01 });
    await watch.expel(['c'], 4);
    expect([...accumulator.residual]).toEqual(new Array(SIZE).fill(0));
  });

  test('cannot hide beyond MAX_WATCHED peers, because updates from those are reverted', () => {
    const { accumulator, publish } = watched();
    for (let peer = 0; peer < MAX_WATCHED; peer++) publish(`peer-${peer}`, 0.01);
    expect([...accumulator.residual]).toEqual(new Array(SIZE).fill(0));
    publish('stranger', 0.5);
    for (const value of accumulator.residual) expect(value).toBeCloseTo(-0.5, 3);
  });
});
