/** Chooses the parameters of each trial, by changing one at a time. */
import type { NumberRange, ParameterRange } from '../../../src/config/parameter-range.ts';
import type { SearchSpace } from '../comparison.ts';
import type { ParameterValue, ParameterValues } from '../parameters.ts';
import { middleOf, placeAt, spacedValues, valueAt } from './scale.ts';

/** A step of 1 leads from the middle of a range to one of its ends. */
const STEPS = { first: 1, settled: 1 / 8, smallest: 1 / 64, largest: 8 };

/** How a trial has done against the best one before it. */
export type Outcome = 'better' | 'worse' | 'same';

/** Makes a trial. The first is always the best so far. */
export type Contest = (values: ParameterValues) => Promise<Outcome>;

export interface SearchResult {
  readonly best: ParameterValues;
  /** The paths of the parameters whose changes have made no difference. */
  readonly withoutEffect: readonly string[];
}

interface Coordinate {
  readonly path: string;
  readonly range: ParameterRange;
  /** Those of the trials that have changed it. */
  readonly outcomes: Outcome[];
  step: number;
  direction: 1 | -1;
}

/**
 * Searches from the middle of the ranges, with exactly the space's trials, unless the ranges have fewer points. A favored system
 * gets more until its steps are small.
 */
export function coordinateSearch(space: SearchSpace, contest: Contest): Promise<SearchResult> {
  return new CoordinateSearch(space, contest).run();
}

class CoordinateSearch {
  readonly #coordinates: readonly Coordinate[];
  readonly #space: SearchSpace;
  readonly #contest: Contest;
  readonly #tried = new Set<string>();
  #best: ParameterValues;

  constructor(space: SearchSpace, contest: Contest) {
    const entries = Object.entries(space.ranges);
    this.#coordinates = entries.map(([path, range]) => ({
      path,
      range,
      outcomes: [],
      step: STEPS.first,
      direction: 1,
    }));
    this.#space = space;
    this.#contest = contest;
    this.#best = Object.fromEntries(entries.map(([path, range]) => [path, middleOf(range)]));
  }

  async run(): Promise<SearchResult> {
    await this.#try(this.#best);
    for (let isFirstPass = true; this.#trialsLeft > 0 && this.#coordinates.some(isOpen); isFirstPass = false) {
      for (const [index, coordinate] of this.#coordinates.entries()) {
        // The first pass keeps one trial for each later parameter.
        const kept = isFirstPass ? Math.min(this.#coordinates.length - 1 - index, this.#trialsLeft - 1) : 0;
        const mayWait = isFlat(coordinate) && this.#coordinates.some((each) => isOpen(each) && !isFlat(each));
        if (isOpen(coordinate) && !mayWait) await this.#visit(coordinate, Math.max(0, kept));
      }
    }
    // Whole numbers and choices may leave no neighbor to try.
    for (const values of this.#grid(this.#coordinates)) {
      if (this.#trialsLeft === 0) break;
      await this.#try(values);
    }
    return { best: this.#best, withoutEffect: this.#coordinates.filter(hasNoEffect).map(({ path }) => path) };
  }

  /** Improves one parameter, but leaves `kept` trials. */
  async #visit(coordinate: Coordinate, kept: number): Promise<void> {
    const { path, range, outcomes } = coordinate;
    const improves = async (value: ParameterValue) => {
      const outcome = this.#trialsLeft > kept ? await this.#try({ ...this.#best, [path]: value }) : null;
      if (outcome !== null) outcomes.push(outcome);
      return outcome === 'better';
    };
    if ('choices' in range) for (const choice of range.choices) await improves(choice);
    else {
      for (const direction of [coordinate.direction, -coordinate.direction as 1 | -1]) {
        const from = this.#best;
        while (await improves(this.#neighbor(path, range, direction * coordinate.step)))
          coordinate.direction = direction;
        if (this.#best !== from) break;
      }
    }
    // A visit that was cut short continues with the same step. On a plateau, only a larger step can find a slope.
    if (this.#trialsLeft > kept) coordinate.step *= isFlat(coordinate) ? 2 : 1 / 2;
  }

  #neighbor(path: string, range: NumberRange, step: number): number {
    // Places are multiples of the step, so that rounded values do not drift.
    const place = Math.round(placeAt(range, this.#best[path] as number) / Math.abs(step)) * Math.abs(step);
    const value = valueAt(range, place + step);
    const isStuck = range.isWhole && value === this.#best[path];
    return isStuck ? valueAt(range, placeAt(range, Math.max(value + Math.sign(step), Math.min(1, range.low)))) : value;
  }

  /** Returns null if these values have been tried. */
  async #try(values: ParameterValues): Promise<Outcome | null> {
    const key = JSON.stringify(this.#coordinates.map(({ path }) => values[path]));
    if (this.#tried.has(key)) return null;
    this.#tried.add(key);
    const outcome = await this.#contest(values);
    if (outcome === 'better') this.#best = values;
    return outcome;
  }

  *#grid([first, ...others]: readonly Coordinate[]): Generator<ParameterValues> {
    if (first === undefined) return yield {};
    for (const rest of this.#grid(others))
      for (const value of spacedValues(first.range, this.#space.trials)) yield { [first.path]: value, ...rest };
  }

  get #trialsLeft(): number {
    const isUnsettled = this.#coordinates.some((each) => isOpen(each) && each.step > STEPS.settled);
    return Math.max(this.#space.trials - this.#tried.size, this.#space.favoredSeeds && isUnsettled ? 1 : 0);
  }
}

/** Only its nearest values count, because almost any parameter does harm at some distance. */
function hasNoEffect(coordinate: Coordinate): boolean {
  return (
    !coordinate.outcomes.includes('better') && isFlat({ ...coordinate, outcomes: coordinate.outcomes.slice(0, 2) })
  );
}

function isOpen({ step }: Coordinate): boolean {
  return step >= STEPS.smallest && step <= STEPS.largest;
}

function isFlat({ outcomes }: Coordinate): boolean {
  return outcomes.length > 0 && outcomes.every((outcome) => outcome === 'same');
}
