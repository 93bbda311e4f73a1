import { HASHED_ENCODING, MULTIPLIERS } from '../../data/tables/category-hash.ts';
import { clipLimit } from '../../data/tables/spread.ts';
import {
  type CategoryColumn,
  type HashedColumn,
  type NumberColumn,
  type PreparedColumn,
  type TablePreparation,
  widthOf,
} from '../../data/tables/table-preparation.ts';
import { categoryPositions, UNKNOWN } from './categories.ts';
import { BATCH, type Graph, type Value } from './graph.ts';
import { missingIn, standardized, zeroWhere } from './standardize.ts';

const INPUT_TYPES = { number: 'DOUBLE', category: 'STRING', hashed: 'INT64' } as const;
/** What a hashed column takes for a missing value. */
const MISSING_HASH = -1;

/** Declares one input per column, and returns the rows as the first layer takes them. */
export function addTableInputs(graph: Graph, { columns }: TablePreparation): Value {
  const cells = new Map(
    columns.map((column) => [column, graph.input(column.name, INPUT_TYPES[column.kind], [BATCH, 1])]),
  );
  const joined = (values: readonly Value[]) => graph.op('Concat', values, { axis: 1 });
  // All numeric columns share their nodes, so that wide tables stay fast. A final Gather restores the order.
  const numbers = columns.filter((column) => column.kind === 'number');
  const categories = columns.filter((column) => column.kind !== 'number');
  const blocks = [
    ...(numbers.length === 0 ? [] : numberBlocks(graph, joined(numbers.map((column) => cells.get(column)!)), numbers)),
    ...categories.map((column) =>
      column.kind === 'category'
        ? categoryBlock(graph, cells.get(column)!, column)
        : hashedBlock(graph, cells.get(column)!, column),
    ),
  ];
  const order = graph.initializer('input/order', 'INT32', featureOrder(columns, numbers.length));
  return graph.op('Gather', [joined(blocks), order], { axis: 1 });
}

/** Returns where each of the model's inputs is among the numbers, their indicators and the categories, in that order. */
function featureOrder(columns: readonly PreparedColumn[], numbers: number): number[] {
  let nextNumber = 0;
  let nextCategory = 2 * numbers;
  return columns.flatMap((column) => {
    if (column.kind !== 'number') return Array.from({ length: widthOf(column) }, () => nextCategory++);
    const at = nextNumber++;
    return column.missing ? [at, numbers + at] : [at];
  });
}

/** Returns the standardized values, and the indicators of missing ones. */
function numberBlocks(graph: Graph, cells: Value, columns: readonly NumberColumn[]): Value[] {
  const means = columns.map(({ mean }) => mean);
  const deviations = columns.map(({ deviation }) => deviation);
  const limits = columns.map(({ maxDeviations }) => clipLimit(maxDeviations));
  const upper = graph.initializer('input/limit', 'FLOAT', limits);
  const capped = graph.op('Min', [standardized(graph, cells, means, deviations), upper]);
  const clipped = graph.op('Max', [capped, graph.op('Neg', [upper])]);
  const missing = missingIn(graph, cells);
  return [zeroWhere(graph, missing, clipped), graph.cast(missing, 'FLOAT')];
}

function categoryBlock(graph: Graph, cells: Value, column: CategoryColumn): Value {
  return oneHot(graph, categoryPositions(graph, cells, column), widthOf(column));
}

/** ONNX cannot hash strings, so `cells` holds their hashes. */
function hashedBlock(graph: Graph, cells: Value, column: HashedColumn): Value {
  const { hashes, buckets } = column;
  const width = widthOf(column);
  const integer = (value: number | number[]) => graph.constant('INT64', value);
  const table = {
    keys_int64s: [...hashes, MISSING_HASH],
    // Without an indicator, the position of a missing value is beyond the block.
    values_int64s: [...hashes.keys(), hashes.length + buckets],
    default_int64: UNKNOWN,
  };
  const positions = graph.op('LabelEncoder', [cells], table, 'ai.onnx.ml');
  const listed = oneHot(graph, positions, width);
  if (buckets === 0) return listed;
  const mixed = graph.op('Mul', [graph.cast(cells, 'UINT32'), graph.constant('UINT32', MULTIPLIERS)]);
  const chosen = graph.op('Div', [graph.op('Mul', [graph.cast(mixed, 'INT64'), integer(buckets)]), integer(2 ** 32)]);
  const isUnlisted = graph.cast(graph.op('Equal', [positions, integer(UNKNOWN)]), 'FLOAT');
  const counts = graph.op('Expand', [isUnlisted, integer([1, MULTIPLIERS.length])]);
  const indices = graph.op('Add', [chosen, integer(hashes.length)]);
  return graph.op('ScatterElements', [listed, indices, counts], { axis: 1, reduction: 'add' });
}

/** A position outside the width gives only zeros. ONNX's `OneHot` would count a negative one from the end. */
function oneHot(graph: Graph, positions: Value, width: number): Value {
  const bounds = [0, width, 1].map((bound) => graph.constant('INT64', bound));
  return graph.cast(graph.op('Equal', [positions, graph.op('Range', bounds)]), 'FLOAT');
}

export function describeTableInputs({ columns, durations }: TablePreparation): string {
  const plain =
    'one input per column, in the order given in "preparation": unscaled numbers with NaN for missing values, ' +
    `dates as days since 1970, ${durations ? 'durations and times of day as seconds, ' : ''}` +
    'percentages as fractions, and categories as strings that are empty for missing values';
  if (!columns.some(({ kind }) => kind === 'hashed')) return plain;
  return (
    `${plain}; a column of the kind "hashed" takes each value's hash, or ${MISSING_HASH} if it is missing, ` +
    `and the graph does the rest of this encoding: ${HASHED_ENCODING}`
  );
}
