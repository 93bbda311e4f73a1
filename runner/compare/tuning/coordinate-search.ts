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
export async function coordinateSearch(space: SearchSpace, contest: Contest): Promise<SearchResult> {
  const ranges = Object.entries(space.ranges);
  const coordinates = ranges.map(
    ([path, range]): Coordinate => ({ path, range, outcomes: [], step: STEPS.first, direction: 1 }),
  );
  const tried = new Set<string>();
  let best: ParameterValues = Object.fromEntries(ranges.map(([path, range]) => [path, middleOf(range)]));

  const trialsLeft = () => {
    const isUnsettled = coordinates.some((each) => isOpen(each) && each.step > STEPS.settled);
    return Math.max(space.trials - tried.size, space.favoredSeeds && isUnsettled ? 1 : 0);
  };

  /** Returns null if these values have been tried. */
  const attempt = async (values: ParameterValues) => {
    const key = JSON.stringify(coordinates.map(({ path }) => values[path]));
    if (tried.has(key)) return null;
    tried.add(key);
    const outcome = await contest(values);
    if (outcome === 'better') best = values;
    return outcome;
  };

  /** Improves one parameter, but leaves `kept` trials. */
  const visit = async (coordinate: Coordinate, kept: number) => {
    const { path, range, outcomes } = coordinate;
    const improves = async (value: ParameterValue) => {
      const outcome = trialsLeft() > kept ? await attempt({ ...best, [path]: value }) : null;
      if (outcome !== null) outcomes.push(outcome);
      return outcome === 'better';
    };
    if ('choices' in range) for (const choice of range.choices) await improves(choice);
    else {
      for (const direction of [coordinate.direction, -coordinate.direction as 1 | -1]) {
        const from = best;
        while (await improves(neighborOf(best[path] as number, range, direction * coordinate.step)))
          coordinate.direction = direction;
        if (best !== from) break;
      }
    }
    // A visit that was cut short continues with the same step. On a plateau, only a larger step can find a slope.
    if (trialsLeft() > kept) coordinate.step *= isFlat(coordinate) ? 2 : 1 / 2;
  };

  await attempt(best);
  for (let isFirstPass = true; trialsLeft() > 0 && coordinates.some(isOpen); isFirstPass = false) {
    for (const [index, coordinate] of coordinates.entries()) {
      // The first pass keeps one trial for each later parameter.
      const kept = isFirstPass ? Math.min(coordinates.length - 1 - index, trialsLeft() - 1) : 0;
      const mayWait = isFlat(coordinate) && coordinates.some((each) => isOpen(each) && !isFlat(each));
      if (isOpen(coordinate) && !mayWait) await visit(coordinate, Math.max(0, kept));
    }
  }
  // Whole numbers and choices may leave no neighbor to try.
  for (const values of gridOf(coordinates, space.trials)) {
    if (trialsLeft() === 0) break;
    await attempt(values);
  }
  return { best, withoutEffect: coordinates.filter(hasNoEffect).map(({ path }) => path) };
}

function neighborOf(from: number, range: NumberRange, step: number): number {
  // Places are multiples of the step, so that rounded values do not drift.
  const place = Math.round(placeAt(range, from) / Math.abs(step)) * Math.abs(step);
  const value = valueAt(range, place + step);
  const isStuck = range.isWhole && value === from;
  return isStuck ? valueAt(range, placeAt(range, Math.max(value + Math.sign(step), Math.min(1, range.low)))) : value;
}

function* gridOf([first, ...others]: readonly Coordinate[], count: number): Generator<ParameterValues> {
  if (first === undefined) return yield {};
  for (const rest of gridOf(others, count))
    for (const value of spacedValues(first.range, count)) yield { [first.path]: value, ...rest };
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
