import { strategies } from '../../peer/strategies.ts';
import { manifestDigest } from '../../src/run-identity.ts';
import type { ComparedRun } from './compared-run.ts';
import type { Cell } from './contestants.ts';

/** The folder stands for the system, its lines and machines. */
type Place = Pick<Cell, 'scenario' | 'manifest' | 'out'>;

/**
 * Where all peers add up their updates after every round, lines and machines say when a round is over, and not what it brings. So one seed
 * tells how much longer rounds take in one place than in another, and what was learned on the other seeds is not learned again.
 */
export class SameLearning {
  /** By what is learned: where it was learned first. */
  readonly #made = new Map<string, { readonly out: string; readonly run: ComparedRun }>();

  /** Keeps a run that was made, unless it ended because time was up: elsewhere it may go on. */
  add(place: Place, run: ComparedRun): void {
    if (run.seconds === null && (run.byTime.at(-1)?.x ?? 0) >= place.manifest.limits.seconds) return;
    const learning = learningOf(place);
    if (learning !== null && !this.#made.has(learning)) this.#made.set(learning, { out: place.out, run });
  }

  /**
   * A run as it follows from one elsewhere; null where it does not.
   * @param pacer the run of another seed, made in this place
   */
  follow(place: Place, pacer: ComparedRun): ComparedRun | null {
    const { manifest } = place;
    const [wanted, paced] = [manifest.seed, pacer.seed].map((seed) => {
      const learning = learningOf({ ...place, manifest: { ...manifest, seed } });
      return learning === null ? undefined : this.#made.get(learning);
    });
    if (wanted === undefined || paced?.out !== wanted.out) return null;
    const [there, here] = [costOf(paced.run), costOf(pacer)];
    if (there === null || here === null) return null;
    const [slower, heavier] = [here.seconds / there.seconds, here.bytes / there.bytes];
    const { run } = wanted;
    const byTime = run.byTime.map(({ x, y }) => ({ x: slower * x, y })).filter(({ x }) => x <= manifest.limits.seconds);
    const isWhole = byTime.length === run.byTime.length;
    return {
      ...run,
      follows: true,
      ...(isWhole
        ? { seconds: run.seconds && slower * run.seconds, bytes: run.bytes && Math.round(heavier * run.bytes) }
        : { seconds: null, bytes: null, samples: null, finalScore: byTime.at(-1)?.y ?? null }),
      samplesPerSecond: run.samplesPerSecond && run.samplesPerSecond / slower,
      byTime,
      byBytes: run.byBytes.slice(0, byTime.length).map(({ x, y }) => ({ x: heavier * x, y })),
    };
  }
}

/** Stands for all that decides what is learned; null where time does, too. */
function learningOf({ manifest, scenario: { mode, simulation } }: Place): string | null {
  const { learnsAs } = strategies.get(manifest.exchange.strategy)!;
  if (learnsAs === undefined || mode !== 'simulated' || simulation.faults.length > 0) return null;
  return manifestDigest({ ...manifest, exchange: { ...manifest.exchange, strategy: learnsAs } });
}

/** Of a sample, over the whole run, which a limit may have ended before the target; null where nothing was learned. */
function costOf(run: ComparedRun): { seconds: number; bytes: number } | null {
  const { samplesPerSecond, samples, byTime, byBytes } = run;
  const [time, sent] = [byTime.at(-1)?.x, byBytes.at(-1)?.x];
  if (!samplesPerSecond || !time || !sent) return null;
  const bytes = samples === null ? sent / (samplesPerSecond * time) : run.bytes! / samples;
  return { seconds: 1 / samplesPerSecond, bytes };
}
