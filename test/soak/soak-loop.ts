/** One training script of the soak test. Its weights follow a moving target, so that every update is full. */
import { createHash } from 'node:crypto';
import '@tensorflow/tfjs-backend-cpu';
import * as tf from '@tensorflow/tfjs-core';
import { joinSwarm } from '../../api/swarm.ts';
import { seededRandom } from '../../src/support/random.ts';
import { sleep } from '../../src/system/clock.ts';
import { systemClock } from '../../src/system/system-clock.ts';

export interface SoakLoopInit {
  readonly parameters: number;
  readonly peers: number;
  readonly shard: number;
  readonly state: string;
  readonly listen: string;
  readonly join: readonly string[];
}

export interface SoakLoopResult {
  readonly complete: boolean;
  /** A hash of the final weights. */
  readonly digest: string;
}

/** The shorter the steps are, the more rounds per second the planner chooses. */
const STEP_MS = 1;
/** Each step changes one block of the weights, which leaves the cores to the sidecars. */
const BLOCKS = 16;
const COLUMNS = 512;
/** Each step reads the noise from a random offset, which is much cheaper than drawing new values. */
const NOISE_OFFSETS = 65_536;

tf.enableProdMode();
const { parameters, ...place }: SoakLoopInit = JSON.parse(process.argv[2]!);
const random = seededRandom(`${place.shard} ${process.pid}`);
// Only a matrix goes through the whole learning rule.
const matrix = tf.variable(tf.zeros([Math.floor(parameters / COLUMNS), COLUMNS]));
const blockSize = matrix.size / BLOCKS;
const noise = Float32Array.from({ length: blockSize + NOISE_OFFSETS }, () => random.normal());
// Peers that share their steps never wait for each other.
const swarm = await joinSwarm({ tensors: { matrix }, maxSteps: 1e9, ...place });
// Each sync replaces the variable's buffer, and V8 would let tens of megabytes of those pile up.
setInterval(() => gc!(), 2000).unref();
let isStopping = false;
process.once('message', () => (isStopping = true));
for (let step = 0; !isStopping; step++) {
  const start = (step % BLOCKS) * blockSize;
  // The CPU backend returns the variable's own memory.
  const block = matrix.dataSync().subarray(start, start + blockSize);
  const target = noise.subarray(random.below(NOISE_OFFSETS));
  for (let i = 0; i < block.length; i++) block[i] = 0.85 * block[i]! + 0.15 * target[i]!;
  await sleep(systemClock, STEP_MS);
  await swarm.step();
}
const { complete } = await swarm.finish();
const digest = createHash('sha256').update(matrix.dataSync()).digest('hex');
process.send!({ complete, digest } satisfies SoakLoopResult, () => process.disconnect!());
