/** One training script of the soak test. Its weights follow a moving target, so that every update is full. */
import { createHash } from 'node:crypto';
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

const STEP_MS = 8;
/** A prime, so that the noise falls on other weights in each step. */
const NOISE_VALUES = 65_537;

const { parameters, ...place }: SoakLoopInit = JSON.parse(process.argv[2]!);
const random = seededRandom(`${place.shard} ${process.pid}`);
const noise = Float32Array.from({ length: NOISE_VALUES }, () => random.normal());
const weights = new Float32Array(parameters);
// Peers that share their steps never wait for each other.
const swarm = await joinSwarm({ tensors: { weights }, maxSteps: 1e9, ...place });
let isStopping = false;
process.once('message', () => (isStopping = true));
while (!isStopping) {
  for (let i = 0, at = random.below(NOISE_VALUES); i < parameters; i++, at = at + 1 === NOISE_VALUES ? 0 : at + 1) {
    weights[i]! += 0.01 * (noise[at]! - weights[i]!);
  }
  await sleep(systemClock, STEP_MS);
  await swarm.step();
}
const { complete } = await swarm.finish();
const digest = createHash('sha256').update(weights).digest('hex');
process.send!({ complete, digest } satisfies SoakLoopResult, () => process.disconnect());
