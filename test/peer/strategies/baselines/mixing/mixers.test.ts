import { expect, test } from 'vitest';
import { AsynchronousServer } from '../../../../../peer/strategies/baselines/mixing/asynchronous-server.ts';
import { FragmentAverages } from '../../../../../peer/strategies/baselines/mixing/fragment-averages.ts';
import type { Mixer, MixerComponents } from '../../../../../peer/strategies/baselines/mixing/mixer.ts';
import { PairAverages } from '../../../../../peer/strategies/baselines/mixing/pair-averages.ts';
import type { ModelPart } from '../../../../../protocols/models/messages.ts';
import { defaultExchange } from '../../../../../src/config/swarm-config.ts';
import { seededRandom } from '../../../../../src/support/random.ts';

/** Creates peers whose messages arrive instantly. Training is simulated by changing their values. */
class Meeting {
  readonly #mixers = new Map<string, Mixer>();
  readonly #values = new Map<string, Int32Array>();

  constructor(values: Readonly<Record<string, readonly number[]>>, create: (components: MixerComponents) => Mixer) {
    for (const [self, own] of Object.entries(values)) {
      this.#values.set(self, Int32Array.from(own));
      const part = (all: Int32Array, fragment = 0, fragments = 1): ModelPart => {
        const chosen = all.filter((_, at) => at % fragments === fragment);
        return { origin: `${self}/0000000000000001`, samples: 1, fragment, fragments, values: chosen };
      };
      const model = {
        values: async () => this.#values.get(self)!.slice(),
        add: (delta: Int32Array) => this.learn(self, [...delta]),
        part,
      };
      const give = (to: string, told: ModelPart) => this.#mixers.get(to)!.received(told, self);
      const channels = {
        request: async (to: string, told: ModelPart) => (await give(to, told))!,
        send: async (to: string, told: ModelPart) => void (await give(to, told)),
      };
      const others = () => Object.keys(values).filter((name) => name !== self);
      this.#mixers.set(
        self,
        create({ model, channels, self, others, random: seededRandom(self), exchange: defaultExchange }),
      );
    }
  }

  learn(name: string, delta: readonly number[]): void {
    const values = this.#values.get(name)!;
    for (const [at, value] of delta.entries()) values[at]! += value;
  }

  async trained(name: string): Promise<void> {
    await this.#mixers.get(name)!.trained();
    // Fragments are sent in the background.
    await new Promise(setImmediate);
  }

  isAhead(name: string): boolean | undefined {
    return this.#mixers.get(name)!.isAhead;
  }

  of(name: string): number[] {
    return [...this.#values.get(name)!];
  }
}

test('AD-PSGD: two peers average their models without rounding loss', async () => {
  const meeting = new Meeting({ a: [10, 21, -5], b: [20, 0, -8] }, (components) => new PairAverages(components));
  await meeting.trained('a');
  expect([meeting.of('a'), meeting.of('b')]).toEqual([
    [15, 11, -6],
    [15, 10, -7],
  ]);
});

test('DivShare: a peer averages its model with the latest received fragments', async () => {
  const tens = (value: number) => Array<number>(12).fill(value);
  const meeting = new Meeting({ a: tens(0), b: tens(30) }, (components) => new FragmentAverages(components));
  await meeting.trained('a');
  expect([meeting.of('a'), meeting.of('b')]).toEqual([tens(0), tens(30)]);
  // The earlier fragments are now out of date.
  meeting.learn('a', tens(10));
  await meeting.trained('a');
  await meeting.trained('b');
  expect(meeting.of('b')).toEqual(tens(20));
  await meeting.trained('a');
  expect(meeting.of('a')).toEqual(tens(20));
});

test('ConSGD: the server adds the progress of each worker, which continues from the result', async () => {
  const create = (components: MixerComponents) => new AsynchronousServer(components, () => 1);
  const meeting = new Meeting({ server: [100], worker1: [100], worker2: [100] }, create);
  for (const name of ['worker1', 'worker2']) await meeting.trained(name);
  meeting.learn('server', [1]);
  meeting.learn('worker1', [10]);
  meeting.learn('worker2', [20]);
  await meeting.trained('worker1');
  expect([meeting.of('server'), meeting.of('worker1')]).toEqual([[111], [111]]);
  await meeting.trained('worker2');
  expect([meeting.of('server'), meeting.of('worker2')]).toEqual([[131], [131]]);
});

test('the server trains as often as its workers, which never wait for each other', async () => {
  const create = (components: MixerComponents) => new AsynchronousServer(components, () => 1);
  const meeting = new Meeting({ server: [0], worker1: [0], worker2: [0] }, create);
  const ahead = () => ['server', 'worker1'].map((name) => meeting.isAhead(name));
  await meeting.trained('server');
  expect(ahead()).toEqual([true, false]);
  for (const name of ['worker1', 'worker1']) await meeting.trained(name);
  expect(ahead()).toEqual([false, false]);
  await meeting.trained('server');
  expect(ahead()).toEqual([true, false]);
});

test('DynSGD: stale updates get less weight', async () => {
  const create = (components: MixerComponents) =>
    new AsynchronousServer(components, (staleness, workers) => workers / (staleness + 1));
  const meeting = new Meeting({ server: [0], worker1: [0], worker2: [0] }, create);
  for (const name of ['worker1', 'worker2']) await meeting.trained(name);
  meeting.learn('worker2', [10]);
  meeting.learn('worker1', [10]);
  await meeting.trained('worker1');
  expect(meeting.of('server')).toEqual([10]);
  await meeting.trained('worker2');
  expect(meeting.of('server')).toEqual([20]);
  // The other worker has sent nothing in between, so this update gets double weight.
  meeting.learn('worker2', [10]);
  await meeting.trained('worker2');
  expect(meeting.of('server')).toEqual([40]);
});
