/** @module-tag slow */
import { afterAll, expect, test } from 'vitest';
import { LoopSimulator } from '../../loop/simulator/loop-simulator.ts';
import { virtualDisk } from '../../loop/simulator/virtual-disk.ts';
import { checkpointFile } from '../../peer/checkpoint/checkpoint-store.ts';
import type { PeerEvent } from '../../peer/events/events.ts';
import { HostedLearner } from '../../peer/learner/hosted-learner.ts';
import { Peer } from '../../peer/learner/peer.ts';
import { OwnShard } from '../../peer/membership/shard-assignment.ts';
import { VirtualMachine } from '../../runner/simulator/virtual-machine.ts';
import { bootstrapAddresses, peerName } from '../../runner/simulator/virtual-peer.ts';
import { inlineTrainers, onVirtualTime } from '../../runner/simulator/virtual-trainers.ts';
import { Identity } from '../../src/sum/identity.ts';
import { seededRandom } from '../../src/support/random.ts';
import { sleep } from '../../src/system/clock.ts';
import { VirtualClock } from '../../src/system/virtual-clock.ts';
import { trainerSetupOf } from '../../trainer/learner/trainer.ts';
import { resolveScenario } from '../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../trainer/resolver/manifest.ts';
import { expectOneModel, runAudited } from './law.ts';
import { digits, fourPeers, prepared, samplesOf } from './small-swarm.ts';

const { dataset, samples } = digits({ train: 1_000, test: 300 }, 100);
const base = {
  ...fourPeers,
  name: 'split',
  seed: 3,
  data: { kind: 'digits' as const, labelsPerPeer: 3 },
  training: { batchSize: 16, learningRate: 0.02 },
  limits: { samples: samplesOf(130) },
};
const { compute } = await prepared(base);
afterAll(() => compute.dispose());

const link = { latencyMs: 5 };
const model = { stepMs: 200, evaluationMs: 5 };
const logBytes = 45_000;
const manifestWith = (exchange: object) => manifestOf(resolveScenario({ ...base, exchange }), process.cwd());
const adoptionsIn = (events: readonly PeerEvent[]) => events.filter((event) => event.type === 'adopted');

/** Each side has at most six of the ten digits, so a model that knows only one side has a loss above 2. */
test.each([fourPeers.exchange, { strategy: 'local-sgd', localSteps: 4 }])(
  '$strategy merges the sides of a long split',
  async (exchange) => {
    const faults = [
      { kind: 'part' as const, peers: [0, 1], atMs: 8_000 },
      { kind: 'part' as const, peers: [], atMs: 44_000 },
    ];
    const manifest = await manifestWith(exchange);
    const outcome = await runAudited({ compute, dataset, samples }, { manifest, link, model, logBytes, faults });
    expectOneModel(outcome, 4);
    expect(adoptionsIn(outcome.events).map(({ lost }) => lost)).toEqual([0, 0]);
    expect(outcome.reports[0]!.loss).toBeLessThan(1.6);
  },
);

test('the built-in trainer merges its side of a split after a crash', async () => {
  const setup = trainerSetupOf({ compute, dataset, samples }, await manifestWith({}));
  const { config, start } = setup;
  const random = seededRandom(1);
  const { clock, hub } = new LoopSimulator({ clock: new VirtualClock(), random, links: link });
  const files = new Map<string, Uint8Array>();
  const events: PeerEvent[] = [];
  const run = (index: number, isFirstStart: boolean, signal = new AbortController().signal) => {
    const name = peerName(index);
    const identity = new Identity(name, () => random.bits64());
    const createLearner = () => inlineTrainers(() => setup).createLearner(index, clock);
    const send = onVirtualTime(createLearner, clock, new VirtualMachine(model, index, random));
    const learner = new HostedLearner(
      { clock, send, pause: async () => {} },
      { config, start, origin: identity.origin },
    );
    const checkpoints = checkpointFile(
      virtualDisk(files, () => !signal.aborted),
      `/${name}`,
    );
    const join = bootstrapAddresses(index, config.peers, isFirstStart);
    return new Peer(
      { network: hub.network(name), clock, learner, checkpoints },
      { config, shard: new OwnShard(index), identity, join, emit: (event) => events.push(event), signal, logBytes },
    ).run();
  };
  const story = async () => {
    const power = new AbortController();
    const others = [0, 1, 2].map((index) => run(index, true));
    run(3, true, power.signal).catch(() => {});
    await sleep(clock, 8_000);
    hub.partition(peerName(3));
    await sleep(clock, 39_000);
    power.abort();
    hub.cut(peerName(3));
    hub.partition();
    return Promise.all([...others, run(3, false)]);
  };
  const reports = await clock.run(story(), 3_600_000);
  expect(new Set(reports.map(({ fingerprint }) => fingerprint)).size).toBe(1);
  expect(adoptionsIn(events)).toMatchObject([{ peer: peerName(3), lost: 0, othersGivenUp: 0 }]);
  expect(adoptionsIn(events)[0]!.putBack).toBeGreaterThan(0);
});
