import type { CompressionOptions } from '../../../src/compression/named/plan.ts';
import '../../../src/support/polyfill.ts';
import { openSync, readFileSync, readSync, writeFileSync, writeSync } from 'node:fs';
import { JOIN_AND_FINISH_MS } from '../../../peer/planner/time-to-result.ts';
import { bytesOf } from '../../../peer/sync/region.ts';
import { addScaled } from '../../../src/compute/vectors.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import type { SimulatedLoop } from '../../support/simulated-loops.ts';
import { measureStreamCosts } from '../sidecar-replay.ts';

/** Hosts the sidecars of python/benchmarks/slow_link/simulation.py, which takes their steps. */

const STEP_MS = 50;
const LINK = { latencyMs: 10, jitterMs: 5 };
/** `join` uploads and downloads the whole model. `finish` does so too, and sends and receives a closing pass. */
const WHOLE_PASSES = 4;

interface Run {
  /** Holds the weights of the peer whose turn it is, followed by the rows of its gradients, and at last those of all peers. */
  readonly file: string;
  /** The file for its control variates, in both directions. */
  readonly factors: string;
  readonly shapes: number[][];
  readonly outputAxes: ('first' | 'last' | null)[];
  readonly optimizer: 'linear' | 'adaptive';
  readonly peers: number;
  readonly steps: number;
  /** Per parameter and step, summed over a peer's receivers. Null for no budget. */
  readonly bits: number | null;
  /** The measured time of a step. With it, coding is charged at this machine's speed, and otherwise it takes no time. */
  readonly realStepMs: number | null;
  /** How each peer compresses its replica.  */
  readonly replicas: CompressionOptions[] | null;
}

const { file, factors, shapes, outputAxes, optimizer, peers, steps, bits, realStepMs, replicas }: Run = JSON.parse(
  process.argv[2]!,
);
const stepMs = realStepMs ?? STEP_MS;
const size = shapes.reduce((sum, shape) => sum + shape.reduce((product, side) => product * side, 1), 0);
const descriptor = openSync(file, 'r+');
const read = (values: Float32Array, at = 0) => readSync(descriptor, bytesOf(values), 0, values.byteLength, 4 * at);
const write = (weights: Float32Array, at = 0) => writeSync(descriptor, bytesOf(weights), 0, weights.byteLength, 4 * at);
/** A pipe delivers a line of this length in one piece. */
const reply = Buffer.alloc(4096);

function step({ weights, sidecar, orders }: SimulatedLoop, shard: number): void {
  write(weights);
  if (orders.correction) writeFileSync(factors, bytesOf(sidecar.variates!.correction));
  writeSync(1, `${JSON.stringify([shard, orders])}\n`);
  const length = readSync(0, reply);
  if (length === 0) throw new Error('the training process has exited');
  const gradients: [number, number][] = JSON.parse(reply.toString('utf8', 0, length));
  read(weights);
  if (orders.announce)
    sidecar.variates!.upload(new Float32Array(Uint8Array.from(readFileSync(factors)).buffer), 0, orders.announce);
  let at = size;
  for (const [tensor, count] of gradients) {
    const rows = new Float32Array(count);
    read(rows, at);
    sidecar.sync.rule.setGradient(tensor, rows);
    at += count;
  }
}

/** Times the client's copies of one of eight partitions: to its stage and back. */
function measurePauseMs(): number {
  const [weights, stage] = [start.slice(), start.slice()];
  const startMs = performance.now();
  stage.set(weights);
  addScaled(weights, stage, -1);
  return (performance.now() - startMs) / 8;
}

const start = new Float32Array(size);
read(start);
const budget = bits === null ? {} : { budget: (bits * size * 1000) / 8 / stepMs };
const loop = { size, shapes, outputAxes, start, optimizer, initial: 0, stepMs, overlapsSync: true, ...budget };
const costs = realStepMs === null ? null : await measureStreamCosts(size);
const world = new LoopWorld(LINK, costs === null ? loop : { ...loop, costs, pauseMs: measurePauseMs() });
const endsMs = JOIN_AND_FINISH_MS + (costs === null ? 0 : WHOLE_PASSES * (costs.copyMs + costs.encodingMs));
await world.run(async () => {
  const loops = await world.joinAll(peers, (shard) =>
    replicas === null ? {} : { maxSteps: steps, compression: replicas[shard]! },
  );
  const bitsSent = () => (8 * Math.max(...loops.map(({ sidecar }) => sidecar.activity.bytesSent))) / size / steps;
  const startMs = world.clock.nowMs();
  await Promise.all(loops.map((each, shard) => each.train(steps, () => step(each, shard))));
  const trainingBits = bitsSent();
  const results = await Promise.all(loops.map((each) => each.finish()));
  for (const [shard, { weights }] of loops.entries()) write(weights, shard * size);
  const warning = loops[0]!.events.find((event) => event.type === 'warning' && event.code === 'LINK_TOO_SLOW');
  const summary = {
    bits: trainingBits,
    closing_bits: bitsSent() - trainingBits,
    share_before_warning: warning === undefined ? 1 : (warning.atMs - startMs) / (steps * stepMs),
    seconds: (world.clock.nowMs() - startMs + endsMs) / 1000,
    complete: results.every(({ isComplete }) => isComplete),
    warnings: [...new Set(loops.flatMap(({ warnings }) => warnings))],
  };
  writeSync(1, `${JSON.stringify(summary)}\n`);
});
