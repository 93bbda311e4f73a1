import '../../../src/support/polyfill.ts';
import { openSync, readSync, writeSync } from 'node:fs';
import { JOIN_AND_FINISH_MS } from '../../../peer/planner/time-to-result.ts';
import { bytesOf } from '../../../peer/sidecar/region.ts';
import { LoopWorld, type SimulatedLoop } from '../../support/simulated-loops.ts';
import { measureStreamCosts } from '../sidecar-replay.ts';

/** Hosts the sidecars of python/benchmarks/slow_link/simulation.py, which takes their steps. */

const STEP_MS = 50;
const LINK = { latencyMs: 10, jitterMs: 5 };

interface Run {
  /** Holds the weights of the peer whose turn it is, followed by the rows of its gradients. */
  readonly file: string;
  readonly shapes: number[][];
  readonly outputAxes: ('first' | 'last' | null)[];
  readonly optimizer: 'linear' | 'adaptive';
  readonly peers: number;
  readonly steps: number;
  /** Per parameter and step, summed over a peer's receivers. Null for no budget. */
  readonly bits: number | null;
  /** The measured time of a step. With it, coding is charged at this machine's speed, and otherwise it takes no time. */
  readonly realStepMs: number | null;
}

const { file, shapes, outputAxes, optimizer, peers, steps, bits, realStepMs }: Run = JSON.parse(process.argv[2]!);
const stepMs = realStepMs ?? STEP_MS;
const size = shapes.reduce((sum, shape) => sum + shape.reduce((product, side) => product * side, 1), 0);
const descriptor = openSync(file, 'r+');
const read = (values: Float32Array, at = 0) => readSync(descriptor, bytesOf(values), 0, values.byteLength, 4 * at);
const write = (weights: Float32Array) => writeSync(descriptor, bytesOf(weights), 0, weights.byteLength, 0);
/** A pipe delivers a line of this length in one piece. */
const reply = Buffer.alloc(4096);

function step({ weights, sidecar }: SimulatedLoop, shard: number): void {
  write(weights);
  writeSync(1, `${shard}\n`);
  const length = readSync(0, reply);
  if (length === 0) throw new Error('the training process has exited');
  const gradients: [number, number][] = JSON.parse(reply.toString('utf8', 0, length));
  read(weights);
  let at = size;
  for (const [tensor, count] of gradients) {
    const rows = new Float32Array(count);
    read(rows, at);
    sidecar.sync.rule.setGradient(tensor, rows);
    at += count;
  }
}

const start = new Float32Array(size);
read(start);
const budget = bits === null ? {} : { budget: (bits * size * 1000) / 8 / stepMs };
const loop = { size, shapes, outputAxes, start, optimizer, initial: 0, stepMs, overlapsSync: true, ...budget };
const world = new LoopWorld(LINK, realStepMs === null ? loop : { ...loop, costs: await measureStreamCosts(size) });
await world.run(async () => {
  const loops = await world.joinAll(peers);
  const bitsSent = () => (8 * Math.max(...loops.map(({ sidecar }) => sidecar.activity.bytesSent))) / size / steps;
  const startMs = world.clock.nowMs();
  await Promise.all(loops.map((each, shard) => each.train(steps, () => step(each, shard))));
  const trainingBits = bitsSent();
  const results = await Promise.all(loops.map((each) => each.finish()));
  write(loops[0]!.weights);
  const warning = loops[0]!.events.find((event) => event.type === 'warning' && event.code === 'LINK_TOO_SLOW');
  const summary = {
    bits: trainingBits,
    closing_bits: bitsSent() - trainingBits,
    share_before_warning: warning === undefined ? 1 : (warning.atMs - startMs) / (steps * stepMs),
    seconds: (world.clock.nowMs() - startMs + JOIN_AND_FINISH_MS) / 1000,
    complete: results.every(({ isComplete }) => isComplete),
    warnings: [...new Set(loops.flatMap(({ warnings }) => warnings))],
  };
  writeSync(1, `${JSON.stringify(summary)}\n`);
});
