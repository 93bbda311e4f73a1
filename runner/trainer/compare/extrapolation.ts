import { strategies } from '../../../peer/strategies.ts';
import { manifestDigest } from '../../../src/run-identity.ts';
import type { ComparedRun } from './compared-run.ts';
import type { Cell } from './contestants.ts';

/** Identifies a run. The folder `out` is unique to a system, link speed and step time. */
type Place = Pick<Cell, 'scenario' | 'manifest' | 'out'>;

/**
 * Extrapolates simulated runs of synchronous strategies. Link speed and step time change how long a synchronous round
 * takes, but not its result. One seed per setting is therefore enough to measure the slowdown, and the other seeds'
 * learning curves are rescaled instead of trained again.
 */
export class RunExtrapolator {
  /** The first measured run for each learning trajectory (see `learningOf`). */
  readonly #measured = new Map<string, { readonly out: string; readonly run: ComparedRun }>();

  /** Records a measured run, unless it hit the time limit: in a faster setting it would have trained for longer. */
  add(place: Place, run: ComparedRun): void {
    if (run.seconds === null && (run.byTime.at(-1)?.x ?? 0) >= place.manifest.limits.seconds) return;
    const learning = learningOf(place);
    if (learning !== null && !this.#measured.has(learning)) this.#measured.set(learning, { out: place.out, run });
  }

  /**
   * Extrapolates a run from the same seed in another setting, or returns null if that is not possible.
   *
   * @param pacer a measured run of this setting with another seed
   */
  follow(place: Place, pacer: ComparedRun): ComparedRun | null {
    const { manifest } = place;
    const [wanted, paced] = [manifest.seed, pacer.seed].map((seed) => {
      const learning = learningOf({ ...place, manifest: { ...manifest, seed } });
      return learning === null ? undefined : this.#measured.get(learning);
    });
    if (wanted === undefined || paced?.out !== wanted.out) return null;
    const there = costOf(paced.run);
    const here = costOf(pacer);
    if (there === null || here === null) return null;
    const slower = here.seconds / there.seconds;
    const heavier = here.bytes / there.bytes;
    const { run } = wanted;
    const byTime = run.byTime.map(({ x, y }) => ({ x: slower * x, y })).filter(({ x }) => x <= manifest.limits.seconds);
    const isWhole = byTime.length === run.byTime.length;
    return {
      ...run,
      follows: true,
      loadingSeconds: run.loadingSeconds && slower * run.loadingSeconds,
      ...(isWhole
        ? { seconds: run.seconds && slower * run.seconds, bytes: run.bytes && Math.round(heavier * run.bytes) }
        : { seconds: null, bytes: null, samples: null, finalScore: byTime.at(-1)?.y ?? null }),
      samplesPerSecond: run.samplesPerSecond && run.samplesPerSecond / slower,
      byTime,
      byBytes: run.byBytes.slice(0, byTime.length).map(({ x, y }) => ({ x: heavier * x, y })),
    };
  }
}

/** A hash of everything that determines the learning trajectory, or null if the trajectory depends on timing. */
function learningOf({ manifest, scenario: { mode, simulation } }: Place): string | null {
  const { learnsAs } = strategies.get(manifest.exchange.strategy)!;
  if (learnsAs === undefined || mode !== 'simulated' || simulation.faults.length > 0) return null;
  return manifestDigest({ ...manifest, exchange: { ...manifest.exchange, strategy: learnsAs } });
}

/** The mean time and bytes per sample of a run, whether or not it reached the target. Null if it never trained. */
function costOf(run: ComparedRun): { seconds: number; bytes: number } | null {
  const { samplesPerSecond, samples, byTime, byBytes } = run;
  const time = byTime.at(-1)?.x;
  const sent = byBytes.at(-1)?.x;
  if (!samplesPerSecond || !time || !sent) return null;
  const bytes = samples === null ? sent / (samplesPerSecond * time) : run.bytes! / samples;
  return { seconds: 1 / samplesPerSecond, bytes };
}
