import type { Fault } from '../../runner/simulator/faults.ts';
import type { Random } from '../../src/support/random.ts';

export interface RandomFaultInit {
  /** The number of planned peers, which run from the start. */
  readonly peers: number;
  /** The number of extra peers that join late. */
  readonly late: number;
  /** When faults stop. All partitions then heal and all peers return. */
  readonly calmMs: number;
  /** Mean time between two faults. */
  readonly everyMs: number;
}

/** Faults start after all peers have connected, because a peer that cannot reach its bootstrap peer rightly fails. */
const FIRST_AT_MS = 2_000;
/** The delay between healing the network and restarting the last peers, so that the others have reconnected. */
const RETURN_AFTER_MS = 500;
/** The minimum number of running peers, so that a restarting peer has someone to join. */
const LEAST_UP = 2;

/** One in this many swarms is split in half for the whole fault phase, which is longer than most update logs cover. */
const SPLIT_ONE_IN = 5;
/** The largest slowdown factor of a peer. */
const MAX_SLOWNESS = 5;

/** The percentage of faults of each kind. The rest are crashes and restarts. */
const SHARES = { part: 25, block: 15, disconnect: 10, slow: 8, 'freeze-disk': 6 };

/**
 * Draws a random fault schedule: crashes, restarts, late joiners, two-way and one-way partitions, dropped connections,
 * slow peers and frozen disks.
 */
export function drawFaults(random: Random, { peers, late, calmMs, everyMs }: RandomFaultInit): Fault[] {
  const faults: Fault[] = [];
  const up = Array.from({ length: peers + late }, (_, index) => index < peers);
  const isSplit = random.below(SPLIT_ONE_IN) === 0;
  let parted = isSplit;
  if (isSplit)
    faults.push({ kind: 'part', peers: [...up.keys()].filter((index) => index % 2 === 0), atMs: FIRST_AT_MS });
  const some = () => up.flatMap((_, index) => (random.below(2) === 1 ? [index] : []));
  const next = (atMs: number) => atMs + everyMs * (0.1 + 1.8 * random.uniform());
  for (let atMs = next(FIRST_AT_MS); atMs < calmMs; atMs = next(atMs)) {
    const peer = random.below(up.length);
    const other = random.below(up.length);
    const kind = drawKind(random);
    if (kind === 'part' || kind === 'block') {
      if (isSplit) continue;
      if (parted) faults.push(...joined(atMs));
      else faults.push(kind === 'part' ? { kind, peers: some(), atMs } : { kind, from: some(), to: some(), atMs });
      parted = !parted;
    } else if (kind === 'disconnect') {
      if (peer !== other) faults.push({ kind, peer, other, atMs });
    } else if (kind === 'slow') {
      faults.push({ kind, peer, slowness: 1 + random.below(MAX_SLOWNESS), atMs });
    } else if (kind === 'freeze-disk') {
      if (up[peer]) faults.push({ kind, peer, atMs });
    } else if (up[peer] ? up.filter(Boolean).length > LEAST_UP : !parted) {
      faults.push({ kind: up[peer] ? 'crash' : 'start', peer, atMs });
      up[peer] = !up[peer];
    }
  }
  const all = [...up.keys()];
  const away = all.filter((peer) => !up[peer]);
  return [
    ...faults,
    ...joined(calmMs),
    ...all.map((peer): Fault => ({ kind: 'slow', peer, slowness: 1, atMs: calmMs })),
    ...away.map((peer): Fault => ({ kind: 'start', peer, atMs: calmMs + RETURN_AFTER_MS })),
  ];
}

function joined(atMs: number): Fault[] {
  return [
    { kind: 'part', peers: [], atMs },
    { kind: 'block', from: [], to: [], atMs },
  ];
}

function drawKind(random: Random): keyof typeof SHARES | 'crash or start' {
  let draw = random.below(100);
  for (const kind of Object.keys(SHARES) as (keyof typeof SHARES)[]) {
    draw -= SHARES[kind];
    if (draw < 0) return kind;
  }
  return 'crash or start';
}

/** The total uptime of all peers until `endMs`. */
export function upTimeMs(faults: readonly Fault[], peers: number, endMs: number): number {
  let upMs = peers * endMs;
  for (const { kind, atMs } of faults) {
    if (kind === 'crash') upMs -= endMs - atMs;
    if (kind === 'start') upMs += endMs - atMs;
  }
  return upMs;
}
