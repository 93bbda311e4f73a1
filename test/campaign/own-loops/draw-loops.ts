import { BUDGET_SHARE, ROUND_OVERHEAD_BYTES } from '../../../peer/planner/round-plan.ts';
import type { LinkSettings } from '../../../protocols/transports/simulated/link-settings.ts';
import { type Random, seededRandom } from '../../../src/support/random.ts';
import { type LoopInit, STEP_MS } from '../../support/simulated-loops.ts';
import type { ModelShape } from './loop-model.ts';

/** Faults begin within this many steps, and last at most that long. The loops then train undisturbed until `STEPS`. */
const FAULTY_STEPS = 50;
export const STEPS = 180;
const SIZES = [2, 2, 3, 3, 3, 4, 5];
/** Small logs overflow during a fault, so that peers have to catch up from snapshots. */
const LOG_BYTES = [30_000, 30_000, 100_000, 2 ** 24];

const SPEEDS = [0.25, 0.5, 1, 1, 2];
/** With this size and budget, updates are sparse unless they are forwarded. */
const FORWARDED_SIZE = 800;
export const HOME_BUDGET = 2_000;

/** The size of a model that is mostly frozen, unused or sparse. */
const PADDED_SIZE = 12_000;
/** Bits per parameter, step and receiver, with `auto`. */
const AUTO_RATES = [0.07, 0.1, 0.14];

/** The factors by which a `bad batch` scales the inputs, and a `bad rate` the learning rate, for one step. */
const HOSTILE_NUMBERS = [1e3, 1e4, 1e8, 1e20, 1e38, -1e4, Number.POSITIVE_INFINITY, Number.NaN];

/**
 * `crash` kills a peer, and `leave` preempts it. A peer restarts after either, and after it has diverged.
 * During a `pause`, it takes no step and sends nothing.
 */
export interface LoopFault {
  readonly kind: 'crash' | 'leave' | 'bad batch' | 'bad rate' | 'partition' | 'disconnect' | 'pause';
  readonly shard: number;
  readonly atMs: number;
  readonly forMs: number;
  readonly factor: number;
}

export interface DrawnLoops {
  readonly peers: number;
  readonly link: LinkSettings;
  readonly model: ModelShape;
  readonly loop: Required<Pick<LoopInit, 'optimizer' | 'logBytes' | 'measuresSteps' | 'streaming' | 'isAccelerated'>> &
    Pick<LoopInit, 'budget' | 'sliceSize'>;
  readonly isSkewed: boolean;
  /** Whether the loops evaluate together now and then. */
  readonly evaluates: boolean;
  /** Whether they end with the best evaluated model. */
  readonly keepsBest: boolean;
  /** Which shards have a state folder. */
  readonly hasState: readonly boolean[];
  /** The time at which one more peer joins, or null if none does. */
  readonly lateMs: number | null;
  readonly faults: readonly LoopFault[];
  /** The speed of each shard, or null if all are equal and count their own steps. */
  readonly speeds: readonly number[] | null;
  /** If set, all others have a budget that makes them use this forwarder. A relay is killed once, and restarts. */
  readonly forwarder: { readonly name: 'relay' | 'p0'; readonly killedAtMs: number; readonly forMs: number } | null;
}

/** Generates a swarm of own loops and its faults deterministically from a seed. */
export function drawLoops(seed: number): DrawnLoops {
  const drawn = drawUnsliced(seed);
  const random = seededRandom(`slices ${seed}`);
  if (seed % 2 === 0) return drawn;
  // Odd seeds have two to five slices, whose borders fall inside tensors and partitions.
  return { ...drawn, loop: { ...drawn.loop, sliceSize: Math.ceil(drawn.model.size / (1.5 + 3 * random.uniform())) } };
}

function drawUnsliced(seed: number): DrawnLoops {
  const random = seededRandom(`own loops ${seed}`);
  const peers = pick(random, SIZES);
  const time = () => random.below(FAULTY_STEPS * STEP_MS);
  const fault = (): LoopFault => ({
    kind: pick(random, [
      'crash',
      'crash',
      'leave',
      'bad batch',
      'bad batch',
      'bad rate',
      'partition',
      'partition',
      'disconnect',
      'pause',
      'pause',
    ] as const),
    shard: random.below(peers),
    atMs: time(),
    forMs: 100 + time(),
    factor: pick(random, HOSTILE_NUMBERS),
  });
  const streaming = pick(random, ['never', 'always', 'always', 'auto'] as const);
  const kind = pick(random, [streaming === 'auto' ? 'unused' : 'dense', 'unused', 'frozen', 'sparse'] as const);
  const classifierSize = pick(random, [64, 200]);
  const budgetAt = (rate: number) =>
    ((peers - 1) * 1000 * (ROUND_OVERHEAD_BYTES + (rate * PADDED_SIZE) / 8)) / STEP_MS / BUDGET_SHARE;
  const drawn: Omit<DrawnLoops, 'speeds' | 'forwarder'> = {
    peers,
    isSkewed: seed % 3 === 2,
    evaluates: seed % 5 < 3,
    keepsBest: seed % 5 < 2,
    link: {
      latencyMs: pick(random, [1, 5, 30, 100]),
      jitterMs: pick(random, [0, 20, 200]),
      ...(random.below(4) === 0 && { bytesPerSecond: 10_000 + random.below(50_000) }),
    },
    model: { kind, classifierSize, size: kind === 'dense' ? classifierSize : PADDED_SIZE },
    loop: {
      optimizer: pick(random, ['linear', 'adaptive'] as const),
      logBytes: pick(random, LOG_BYTES),
      measuresSteps: random.below(3) > 0,
      isAccelerated: seededRandom(`accelerator ${seed}`).below(3) === 0,
      // Only large models are streamed by default, but they would take too long.
      streaming,
      ...(streaming === 'auto' && { budget: budgetAt(pick(random, AUTO_RATES)) }),
    },
    hasState: Array.from({ length: peers + 1 }, () => random.below(3) > 0),
    lateMs: random.below(3) === 0 ? time() : null,
    faults: Array.from({ length: 1 + random.below(4) }, fault).sort((a, b) => a.atMs - b.atMs),
  };
  const speeds = random.below(2) === 0 ? drawn.hasState.map(() => pick(random, SPEEDS)) : null;
  if (peers < 3 || streaming === 'auto' || random.below(3) > 0) return { ...drawn, speeds, forwarder: null };
  const forwarder = { name: pick(random, ['relay', 'relay', 'p0'] as const), killedAtMs: 2 * time(), forMs: time() };
  return {
    ...drawn,
    speeds,
    forwarder,
    model: { kind: 'dense', size: FORWARDED_SIZE, classifierSize: FORWARDED_SIZE },
  };
}

function pick<T>(random: Random, from: readonly T[]): T {
  return from[random.below(from.length)]!;
}

/** Returns the same swarm without its faults, and without the peers that they strike. One peer always remains. */
export function withoutFaultyPeers(drawn: DrawnLoops): DrawnLoops {
  const faulty = new Set(drawn.faults.map(({ shard }) => shard));
  return { ...drawn, peers: Math.max(1, drawn.peers - faulty.size), lateMs: null, faults: [] };
}
