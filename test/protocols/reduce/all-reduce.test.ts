import { setMaxListeners } from 'node:events';
import { describe, expect, test } from 'vitest';
import type { Network } from '../../../protocols/network.ts';
import { type AllReduceAlgorithm, allReduceAlgorithms } from '../../../protocols/reduce/all-reduce.ts';
import { startGroup } from '../../../protocols/reduce/group-start.ts';
import { encodeChunk, encodeProposal, REDUCE_PROTOCOL } from '../../../protocols/reduce/messages.ts';
import { ReduceChannels } from '../../../protocols/reduce/reduce-channels.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';

const SIZE = 1003;

interface Node {
  readonly name: string;
  readonly network: Network;
  readonly channels: ReduceChannels;
  readonly vector: Int32Array;
}

const bounds = { peers: 8, size: SIZE, admits: async () => true };

const proposal = { attempt: 1, key: '07'.repeat(16) };

/** Sets up fully connected peers, each with its own vector. */
async function meet(world: SimulatedWorld, count: number): Promise<Node[]> {
  const random = seededRandom(count);
  const nodes: Node[] = [];
  for (let index = 0; index < count; index++) {
    const name = `peer-${index}`;
    let channels!: ReduceChannels;
    const network = await world.start(name, (each) => {
      channels = new ReduceChannels(each, { ...bounds, onInvalid: () => {} });
      channels.start();
    });
    for (const other of nodes) await network.dial(other.network.addresses[0]!);
    const vector = Int32Array.from({ length: SIZE }, () => random.below(2 ** 20) - 2 ** 19);
    nodes.push({ name, network, channels, vector });
  }
  const names = nodes.map(({ name }) => name);
  for (const { name, channels } of nodes)
    channels.propose(
      proposal,
      names.filter((other) => other !== name),
    );
  await world.pass(500);
  return nodes;
}

const originOf = (name: string) => `${name}/0000000000000001`;
const never = new AbortController().signal;
setMaxListeners(0, never);

/** Runs the all-reduce on all peers concurrently. */
function sumOf(kind: AllReduceAlgorithm, nodes: readonly Node[], turn = 0, signal = never) {
  const peers = nodes.map(({ name }) => name);
  return nodes.map(({ name, channels, vector: own }) =>
    allReduceAlgorithms[kind]({
      channels,
      peers,
      turn,
      own,
      share: { origin: originOf(name), samples: 10 + turn },
      signal,
    }),
  );
}

describe.each(['ring', 'server'] as const)('%s all-reduce', (kind) => {
  test('sums three numbers across two peers', async () => {
    const world = new SimulatedWorld();
    await world.run(async () => {
      const [a, b] = await meet(world, 2);
      a!.vector.set([1, 2, 3]);
      b!.vector.set([10, 20, 30]);
      const [one, other] = await Promise.all(sumOf(kind, [a!, b!]));
      expect([...one!.total.slice(0, 3)]).toEqual([11, 22, 33]);
      expect(other!.total).toEqual(one!.total);
    });
  });

  test.each([2, 3, 5, 8])('%i peers get the sum of all vectors, with the expected traffic', async (count) => {
    const world = new SimulatedWorld();
    await world.run(async () => {
      const nodes = await meet(world, count);
      const sent = () => nodes.map(({ network }) => network.traffic().sentByKind.updates);
      const before = sent();
      const expected = nodes[0]!.vector.map((_, at) => nodes.reduce((sum, { vector }) => sum + vector[at]!, 0));
      for (const turn of [0, 1, 2]) {
        for (const [index, { total, shares }] of (await Promise.all(sumOf(kind, nodes, turn))).entries()) {
          expect(total).toEqual(expected);
          expect(shares[0]!.origin).toBe(originOf(`peer-${index}`));
          expect(shares.map(({ origin }) => origin).sort()).toEqual(nodes.map(({ name }) => originOf(name)).sort());
          expect(shares.every(({ samples }) => samples === 10 + turn)).toBe(true);
        }
      }
      for (const [index, bytes] of sent().entries()) {
        // In units of one vector: a ring peer sends less than two, and a server sends one per worker.
        const vectors = kind === 'ring' ? (2 * (count - 1)) / count : index === 0 ? count - 1 : 1;
        const least = 3 * 4 * SIZE * vectors;
        expect(bytes - before[index]!).toBeGreaterThan(least - 100);
        expect(bytes - before[index]!).toBeLessThan(least + 3 * 2 * count * 100 + 3 * count * count * 40);
      }
    });
  });

  test('a waiting peer gets an error if another peer leaves', async () => {
    const world = new SimulatedWorld();
    await world.run(async () => {
      const nodes = await meet(world, 3);
      const ends = Promise.allSettled(sumOf(kind, nodes));
      await nodes[2]!.network.stop();
      for (const { channels } of nodes) channels.stop();
      for (const end of await ends) expect(end.status).toBe('rejected');
    });
  });

  test('a waiting peer gets an error if it is told to stop', async () => {
    const world = new SimulatedWorld();
    await world.run(async () => {
      const nodes = await meet(world, 2);
      const stop = new AbortController();
      const peers = nodes.map(({ name }) => name);
      const { name, channels, vector: own } = nodes[0]!;
      const share = { origin: originOf(name), samples: 1 };
      const sum = allReduceAlgorithms[kind]({ channels, peers, turn: 0, own, share, signal: stop.signal });
      const end = expect(sum).rejects.toMatchObject({ code: 'STREAM_CLOSED' });
      await world.pass(100);
      stop.abort();
      await end;
    });
  });
});

test('a chunk of an earlier group is dropped', async () => {
  const world = new SimulatedWorld();
  await world.run(async () => {
    const nodes = await meet(world, 2);
    const [a, b] = nodes as [Node, Node];
    await a.channels.send(b.name, { turn: 0, step: 0, shares: [], values: new Int32Array(SIZE) });
    a.channels.propose({ ...proposal, attempt: 2 }, [b.name]);
    b.channels.propose({ ...proposal, attempt: 2 }, [a.name]);
    await world.pass(500);
    for (const { total } of await Promise.all(sumOf('ring', nodes)))
      expect(total).toEqual(a.vector.map((value, at) => value + b.vector[at]!));
  });
});

test('a new group gets the state that is furthest ahead, unless that is too large', async () => {
  const world = new SimulatedWorld();
  await world.run(async () => {
    const nodes = await meet(world, 3);
    const peers = nodes.map(({ name }) => name);
    const ahead = Uint8Array.from({ length: 10 * SIZE + 1 }, (_, at) => at % 251);
    const start = (maxStateBytes: number) =>
      nodes.map(({ name, channels }, index) => {
        const own = {
          turn: index,
          absentSamples: 5 - index,
          calls: index % 2,
          state: index === 1 ? ahead : ahead.slice(1),
        };
        const share = { origin: originOf(name), samples: 1 };
        return startGroup({ channels, peers, share, signal: never }, own, maxStateBytes);
      });
    const starts = await Promise.all(start(ahead.length));
    expect(starts.map(({ state }) => state)).toEqual([ahead, null, ahead]);
    for (const each of starts) expect(each).toMatchObject({ turn: 2, absentSamples: 5 });
    for (const end of await Promise.allSettled(start(ahead.length - 1)))
      expect(end).toMatchObject({ reason: { code: 'MESSAGE_INVALID' } });
  });
});

const part = { turn: 0, step: 0, shares: [{ origin: originOf('rogue'), samples: 1 }], values: new Int32Array(SIZE) };

test.each([
  ['of another sum', encodeChunk({ ...part, turn: 4 })],
  ['of another length', encodeChunk({ ...part, values: new Int32Array(9) })],
  ['with more peers than the run has', encodeChunk({ ...part, shares: Array(9).fill(part.shares[0]) })],
  ['that is a proposal with a short key', encodeProposal({ attempt: 1, key: '07' })],
  ['that is none', Uint8Array.of(1, 2, 3)],
])('a chunk %s is rejected, and its sender is reported', async (_, message) => {
  const world = new SimulatedWorld();
  await world.run(async () => {
    const invalid: string[] = [];
    let channels!: ReduceChannels;
    const network = await world.start('honest', (each) => {
      channels = new ReduceChannels(each, { ...bounds, onInvalid: (peer) => invalid.push(peer) });
      channels.start();
    });
    const rogue = await world.connected('rogue', network);
    channels.propose(proposal, []);
    const channel = await rogue.open('honest', REDUCE_PROTOCOL, { maxMessageBytes: 100 });
    await channel.send(encodeProposal(proposal));
    await world.pass(500);
    const received = channels.receive('rogue', { turn: 0, step: 0, length: SIZE }, never);
    const end = expect(received).rejects.toMatchObject({ code: 'MESSAGE_INVALID' });
    await channel.send(message);
    await end;
    expect(invalid).toEqual(['rogue']);
  });
});
