import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { PIECE_BYTES } from '../../../protocols/snapshot/constants.ts';
import { decodeDescription, encodeDescription, MAX_TENSORS } from '../../../protocols/tensors/messages.ts';
import { fetchDescription, fetchRegion } from '../../../protocols/tensors/tensor-fetch.ts';
import { serveTensors, type TensorSourceInit } from '../../../protocols/tensors/tensor-source.ts';
import { description } from '../../support/descriptions.ts';
import { failureOf } from '../../support/failures.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';

const content = Uint8Array.from({ length: 3 * PIECE_BYTES + 8 }, (_, i) => i % 251);
const digest = createHash('sha256').update(content).digest('hex');

/** Connects a receiver to a source, and returns the receiver's two requests. */
async function connect(world: SimulatedWorld, init: Partial<TensorSourceInit> = {}) {
  const { clock } = world;
  const served = { admits: async () => true, describe: () => description, contentOf: () => content, ...init };
  const source = await world.start('source', (network) => serveTensors({ network, clock }, served));
  const components = { network: await world.connected('receiver', source), clock };
  const fetch = async () => {
    const into = new Uint8Array(content.length);
    await fetchRegion(components, { source: 'source', region: 'start', digest, bytes: into.length, into });
    return into;
  };
  return { describe: () => fetchDescription(components, 'source'), fetch };
}

test('a region arrives over a link so slow that it takes minutes', async () => {
  const world = new SimulatedWorld({ latencyMs: 10, bytesPerSecond: 2_500 });
  const received = await world.run(async () => (await connect(world)).fetch());
  expect(Buffer.compare(received, content)).toBe(0);
});

test('a peer that has not passed the handshake gets only the description', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const { describe, fetch } = await connect(world, { admits: async () => false });
    expect(await describe()).toEqual(description);
    await failureOf(fetch(), 'STREAM_CLOSED');
  });
});

test.each([
  ['digest', content.with(5, 0)],
  ['piece', content.subarray(1)],
])('content with a wrong %s is refused', (field, wrong) => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const { fetch } = await connect(world, { contentOf: () => wrong });
    expect((await failureOf(fetch(), 'MESSAGE_INVALID')).failure).toMatchObject({ field });
  });
});

test('a description tells how the replica is compressed', () => {
  const launch = { name: null, script: 'train.py', step: 3 };
  const compressed = { ...description, launch, replica: { bits: 2.5, isPruned: true } };
  expect(decodeDescription(encodeDescription(compressed))).toEqual(compressed);
});

test('a description holds the largest allowed number of tensors', () => {
  const tensors = Array.from({ length: MAX_TENSORS }, (_, i) => ({
    name: `layers.${i}.weight`,
    shape: [4, i],
    probe: [],
  }));
  const large = { ...description, regions: { ...description.regions, start: { tensors, digest } } };
  expect(decodeDescription(encodeDescription(large)).regions.start.tensors.at(-1)).toEqual(tensors.at(-1));
});
