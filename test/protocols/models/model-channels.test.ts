import { expect, test } from 'vitest';
import { encodeModelPart, MODELS_PROTOCOL, type ModelPart } from '../../../protocols/models/messages.ts';
import { ModelChannels, type ModelChannelsInit } from '../../../protocols/models/model-channels.ts';
import type { Network } from '../../../protocols/network.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';

const SIZE = 7;

/** Sets up two connected peers, `asking` and `answering`. */
async function meet(world: SimulatedWorld, init: Partial<ModelChannelsInit> = {}) {
  const start = async (name: string) => {
    let channels!: ModelChannels;
    const base = { size: SIZE, admits: async () => true, onInvalid: () => {}, receive: async () => null };
    const network: Network = await world.start(name, (each) => {
      channels = new ModelChannels(each, { ...base, ...init });
      channels.start();
    });
    return { network, channels };
  };
  const asking = await start('asking');
  const answering = await start('answering');
  await asking.network.dial(answering.network.addresses[0]!);
  return { asking, answering };
}

function part(values: readonly number[], fragment = 0, fragments = 1): ModelPart {
  return { origin: 'asking/0000000000000001', samples: 3, fragment, fragments, values: Int32Array.from(values) };
}

const whole = part([1, -2, 3, 4, 5, 6, 2 ** 30]);

test('a model and its response arrive, and a departed peer causes an error', async () => {
  const world = new SimulatedWorld();
  await world.run(async () => {
    const heard: ModelPart[] = [];
    const receive = async (told: ModelPart) => {
      heard.push(told);
      return told.fragments === 1 ? { ...told, values: told.values.map((value) => -value) } : null;
    };
    const { asking, answering } = await meet(world, { receive });
    for (const _ of [1, 2]) {
      const answer = await asking.channels.request('answering', whole);
      expect(answer).toEqual({ ...whole, values: whole.values.map((value) => -value) });
    }
    // Entries 2 and 5 of seven.
    await asking.channels.send('answering', part([8, 9], 2, 3));
    await world.pass(100);
    expect(heard).toEqual([whole, whole, part([8, 9], 2, 3)]);
    await answering.network.stop();
    await expect(asking.channels.request('answering', whole)).rejects.toMatchObject({ code: 'STREAM_CLOSED' });
  });
});

test.each([
  ['of another length', encodeModelPart(part([1, 2, 3]))],
  ['of a fragment that there is not', encodeModelPart(part([1, 2], 3, 3))],
  ['with a weight out of bounds', encodeModelPart(part([0, 0, 0, 0, 0, 0, 2 ** 30 + 1]))],
  ['that is none', Uint8Array.of(1, 2, 3)],
])('a model %s is rejected, and its sender is reported', async (_, message) => {
  const world = new SimulatedWorld();
  await world.run(async () => {
    const invalid: string[] = [];
    const { asking } = await meet(world, { onInvalid: (peer) => invalid.push(peer) });
    const channel = await asking.network.open('answering', MODELS_PROTOCOL, { maxMessageBytes: 100 });
    await channel.send(message);
    await world.pass(100);
    expect(invalid).toEqual(['asking']);
  });
});
