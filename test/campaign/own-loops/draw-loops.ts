import type { LinkSettings } from '../../../protocols/transports/simulated/link-settings.ts';
import { type Random, seededRandom } from '../../../src/support/random.ts';
import { type LoopInit, STEP_MS } from '../../support/simulated-loops.ts';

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

/** The factors by which a `bad batch` scales the inputs, and a `bad rate` the learning rate, for one step. */
const HOSTILE_NUMBERS = [1e3, 1e4, 1e8, 1e20, 1e38, -1e4, Number.POSITIVE_INFINITY, Number.NaN];

/** `crash` kills a peer, and `leave` preempts it. A peer restarts after either, and after it has diverged. */
export interface LoopFault {
  readonly kind: 'crash' | 'leave' | 'bad batch' | 'bad rate' | 'partition' | 'disconnect';
  readonly shard: number;
  readonly atMs: number;
  readonly forMs: number;
  readonly factor: number;
}

export interface DrawnLoops {
  readonly peers: number;
  readonly link: LinkSettings;
  readonly loop: Required<Pick<LoopInit, 'size' | 'optimizer' | 'logBytes' | 'measuresSteps' | 'streaming'>>;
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
    ] as const),
    shard: random.below(peers),
    atMs: time(),
    forMs: 100 + time(),
    factor: pick(random, HOSTILE_NUMBERS),
  });
  const drawn: Omit<DrawnLoops, 'speeds' | 'forwarder'> = {
    peers,
    link: {
      latencyMs: pick(random, [1, 5, 30, 100]),
      jitterMs: pick(random, [0, 20, 200]),
      ...(random.below(4) === 0 && { bytesPerSecond: 10_000 + random.below(50_000) }),
    },
    loop: {
      size: pick(random, [64, 200]),
      optimizer: pick(random, ['linear', 'adaptive'] as const),
      logBytes: pick(random, LOG_BYTES),
      measuresSteps: random.below(3) > 0,
      // Large models are always streamed, but would take too long.
      streaming: seed % 3 === 0 ? 'always' : 'never',
    },
    hasState: Array.from({ length: peers + 1 }, () => random.below(3) > 0),
    lateMs: random.below(3) === 0 ? time() : null,
    faults: Array.from({ length: 1 + random.below(4) }, fault).sort((a, b) => a.atMs - b.atMs),
  };
  const speeds = random.below(2) === 0 ? drawn.hasState.map(() => pick(random, SPEEDS)) : null;
  if (peers < 3 || random.below(3) > 0) return { ...drawn, speeds, forwarder: null };
  const forwarder = { name: pick(random, ['relay', 'relay', 'p0'] as const), killedAtMs: 2 * time(), forMs: time() };
  return { ...drawn, speeds, forwarder, loop: { ...drawn.loop, size: FORWARDED_SIZE } };
}

function pick<T>(random: Random, from: readonly T[]): T {
  return from[random.below(from.length)]!;
}

/** Returns the same swarm without its faults, and without the peers that they strike. One peer always remains. */
export function withoutFaultyPeers(drawn: DrawnLoops): DrawnLoops {
  const faulty = new Set(drawn.faults.map(({ shard }) => shard));
  return { ...drawn, peers: Math.max(1, drawn.peers - faulty.size), lateMs: null, faults: [] };
}
