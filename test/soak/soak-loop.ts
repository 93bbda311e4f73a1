/** One training script of the soak test. Its weights follow a moving target, so that every update is full. */
import { createHash } from 'node:crypto';
import '@tensorflow/tfjs-backend-cpu';
import * as tf from '@tensorflow/tfjs-core';
import { joinSwarm } from '../../api/swarm.ts';
import { sleep } from '../../src/support/clock.ts';
import { seededRandom } from '../../src/support/random.ts';
import { systemClock } from '../../src/support/system-clock.ts';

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
const STEP_MS = 3;
const COLUMNS = 512;
/** A prime, so that the noise falls on other weights in each step. */
const NOISE_VALUES = 65_537;

tf.enableProdMode();
const { parameters, ...place }: SoakLoopInit = JSON.parse(process.argv[2]!);
const random = seededRandom(`${place.shard} ${process.pid}`);
const noise = Float32Array.from({ length: NOISE_VALUES }, () => random.normal());
// Only a matrix goes through the whole learning rule.
const matrix = tf.variable(tf.zeros([Math.floor(parameters / COLUMNS), COLUMNS]));
// Peers that share their steps never wait for each other.
const swarm = await joinSwarm({ tensors: { matrix }, maxSteps: 1e9, ...place });
// Each sync replaces the variable's buffer, and V8 would let tens of megabytes of those pile up.
setInterval(() => gc!(), 1000).unref();
let isStopping = false;
process.once('message', () => (isStopping = true));
while (!isStopping) {
  // The CPU backend returns the variable's own memory.
  const weights = matrix.dataSync();
  for (let i = 0, at = random.below(NOISE_VALUES); i < weights.length; i++, at = at + 1 === NOISE_VALUES ? 0 : at + 1) {
    weights[i]! += 0.01 * (noise[at]! - weights[i]!);
  }
  await sleep(systemClock, STEP_MS);
  await swarm.step();
}
const { complete } = await swarm.finish();
const digest = createHash('sha256').update(matrix.dataSync()).digest('hex');
process.send!({ complete, digest } satisfies SoakLoopResult, () => process.disconnect());
