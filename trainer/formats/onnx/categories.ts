import { MISSING_TEXTS } from '../../data/tables/cells.ts';
import { folded, normalized } from '../../data/tables/spellings.ts';
import type { CategoryColumn } from '../../data/tables/table-preparation.ts';
import { textFinder } from '../../data/tables/table-samples.ts';
import type { Graph, Value } from './graph.ts';

/** The position of a category that has no input of its own. */
export const UNKNOWN = -1;
/** With a much longer regular expression, RE2 runs out of memory for its automaton. */
const MAX_PATTERN_LENGTH = 2 ** 13;
/** In RE2, `\s` is only ASCII. */
const SPACE = String.raw`[\s\pZ]`;

/** Returns each cell's position among a column's inputs. As in `predict`, its case and its spaces may differ. */
export function categoryPositions(graph: Graph, cells: Value, { values, missing }: CategoryColumn): Value {
  const placeOf = textFinder(values);
  const keys_strings = [...new Set(values.flatMap(spellingsOf))];
  const table = { keys_strings, values_int64s: keys_strings.map(placeOf), default_int64: UNKNOWN };
  const exact = graph.op('LabelEncoder', [cells], table, 'ai.onnx.ml');
  const patterns = [...patternsOf(values), missing ? `(?i:${[...MISSING_TEXTS].map(patternOf).join('|')})` : null];
  const isUnlisted = graph.op('Equal', [exact, graph.constant('INT64', UNKNOWN)]);
  return graph.op('Where', [isUnlisted, matchingPosition(graph, cells, patterns), exact]);
}

/** A code such as 02139 also has the spellings that it gets from being read as a number. */
function spellingsOf(text: string): string[] {
  const integer = /^0*(\d+?)(\.0+)?$/.exec(text)?.[1];
  return integer === undefined ? [text, text.toUpperCase()] : [text, integer, `${integer}.0`];
}

/** Returns a pattern for each value that matches no other value, or null if there is none. */
function patternsOf(values: readonly string[]): (string | null)[] {
  const [byCase, bySpaces] = [Map.groupBy(values, folded), Map.groupBy(values, normalized)];
  return values.map((value) => {
    if (byCase.get(folded(value))!.length === 1) return `(?i:${patternOf(value)})`;
    return bySpaces.get(normalized(value))!.length === 1 ? patternOf(value) : null;
  });
}

function patternOf(text: string): string {
  const escaped = (word: string) => word.replace(/[!-/:-@[-^`{-~]/g, '\\$&');
  return normalized(text).split(' ').map(escaped).join(`${SPACE}+`);
}

/** Returns the position of the pattern that matches, or `UNKNOWN`. One match of all patterns gives one bit of it. */
function matchingPosition(graph: Graph, cells: Value, patterns: readonly (string | null)[]): Value {
  let position = graph.constant('INT64', UNKNOWN);
  for (let bit = 1; bit <= patterns.length; bit *= 2) {
    const withBit = patterns.flatMap((pattern, at) =>
      pattern !== null && ((at - UNKNOWN) & bit) !== 0 ? pattern : [],
    );
    for (const pattern of alternationsOf(withBit)) {
      const matches = graph.op('RegexFullMatch', [cells], { pattern: `${SPACE}*(?:${pattern})${SPACE}*` });
      const added = graph.op('Mul', [graph.cast(matches, 'INT64'), graph.constant('INT64', bit)]);
      position = graph.op('Add', [position, added]);
    }
  }
  return position;
}

/** Joins patterns into as few alternations as RE2 can hold. */
function alternationsOf(patterns: readonly string[]): string[] {
  const alternations: string[] = [];
  for (const pattern of patterns) {
    const hasRoom = alternations.length > 0 && alternations.at(-1)!.length + pattern.length < MAX_PATTERN_LENGTH;
    alternations.push(hasRoom ? `${alternations.pop()}|${pattern}` : pattern);
  }
  return alternations;
}
