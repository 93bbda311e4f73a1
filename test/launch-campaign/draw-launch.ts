import { seededRandom } from '../../src/support/random.ts';

/** A launch begins on the first two. */
export const HOSTS = ['a', 'b', 'c'] as const;
export type HostName = (typeof HOSTS)[number];

export const FAULT_KINDS = [
  ...(['reboot', 'power cut', 'full disk', 'lost connection'] as const),
  ...(['peer terminated', 'peer killed', 'agent killed', 'launcher killed', 'launcher interrupted'] as const),
];
/** A fault follows one of these moments after a delay. */
const MOMENTS = ['launch', 'agents', 'training', 'training', 'training', 'ending'] as const;
export const COMMANDS = ['attach', 'stop', 'fetch', 'resume'] as const;

export interface Fault {
  readonly kind: (typeof FAULT_KINDS)[number] | 'host dies';
  readonly moment: (typeof MOMENTS)[number];
  readonly delayMs: number;
  readonly hosts: readonly HostName[];
  /** How long the hosts stay down, full or out of reach. */
  readonly durationMs: number;
}

export interface DrawnLaunch {
  readonly workload: 'script' | 'trainer';
  readonly detaches: boolean;
  readonly faults: readonly Fault[];
  /** The host file after the last fault has begun, if the user changes it. */
  readonly laterHosts?: readonly HostName[];
  /** If set, training goes on until a command has printed this, and the `laterHosts` train. Otherwise its end races with `attach` and `resume`. */
  readonly trainsUntil?: RegExp;
  /** What the user does after the last fault has begun. */
  readonly commands: readonly (typeof COMMANDS)[number][];
}

/** A seed fixes the faults and their delays. Where exactly they hit the real processes varies. */
export function drawLaunch(seed: number): DrawnLaunch {
  const random = seededRandom(`launch/${seed}`);
  const pick = <T>(items: readonly T[]) => items[random.below(items.length)]!;
  const drawFault = (): Fault => ({
    kind: pick(FAULT_KINDS),
    moment: pick(MOMENTS),
    delayMs: random.below(1500),
    hosts: pick<readonly HostName[]>([['a'], ['b'], ['a', 'b']]),
    durationMs: 200 + random.below(4000),
  });
  const drawn: DrawnLaunch = {
    // The trainer's peers cost several times as much.
    workload: random.below(10) === 0 ? 'trainer' : 'script',
    detaches: random.below(3) === 0,
    faults: Array.from({ length: 1 + random.below(3) }, drawFault),
    commands: Array.from({ length: 1 + random.below(2) }, () => pick(COMMANDS)),
  };
  const change = pick(['none', 'none', 'other hosts', 'host dies'] as const);
  if (change === 'none') return drawn;
  if (change === 'other hosts')
    return { ...drawn, laterHosts: pick<readonly HostName[]>([['a'], ['c'], ['b', 'a'], ['b', 'c'], ['c', 'a', 'b']]) };
  const [dead, survivor] = pick([
    ['a', 'b'],
    ['b', 'a'],
  ] as const);
  const death: Fault = { ...drawFault(), kind: 'host dies', moment: 'training', hosts: [dead] };
  // A survivor that restarts alone would look for the others for minutes.
  const faults = [death, ...drawn.faults.filter(({ kind }) => kind.startsWith('launcher'))];
  const laterHosts = pick<readonly HostName[]>([[survivor], ['c'], [survivor, 'c'], ['c', survivor]]);
  return { ...drawn, faults, laterHosts };
}
