import { invalidCode } from '../../entropy-coding/bits.ts';
import { type BitCoder, RangeDecoder, RangeEncoder } from '../../entropy-coding/range-coder.ts';
import { productOf } from '../named/geometry.ts';
import { Grid } from './grid.ts';
import { forEachLine } from './line-progress.ts';
import { NeighborContext } from './neighbor-context.ts';
import { PositionModel } from './position-model.ts';
import type { TensorCoder, TensorContext } from './tensor-coder.ts';
import { ALL, densityOf, statisticsOf, type TensorStatistics } from './tensor-statistics.ts';
import { ValueModel } from './value-model.ts';

/**
 * Context-adaptive arithmetic coding. Each entry is predicted from the previous entries, one output unit at a time. A
 * header of up to three bytes initializes the probability models. Encoding and decoding share `codeTensor`.
 */
export const contextCoder: TensorCoder = {
  id: 3,
  name: 'context',

  encode(codes, context) {
    const encoder = new RangeEncoder();
    codeTensor(encoder, codes, context, statisticsOf(codes, context));
    return encoder.finish();
  },

  decode(bytes, context) {
    const decoder = new RangeDecoder(bytes);
    const codes = new Uint8Array(productOf(context.shape));
    codeTensor(decoder, codes, context, { density: 0, side: 0, negatives: 0 });
    decoder.finish();
    return codes;
  },
};

/** Encodes `codes`, or decodes into it. `known` holds the encoder's statistics and is ignored when decoding. */
export function codeTensor(coder: BitCoder, codes: Uint8Array, context: TensorContext, known: TensorStatistics): void {
  if (codes.length === 0) return;
  const columns = context.shape.at(-1) ?? 1;
  const rows = codes.length / columns;
  const density = coder.codePlain(known.density, 8);
  if (density === 0) return;
  if (context.levels === 0) throw invalidCode('has unpruned weights but an empty codebook');
  const side = rows > 1 ? coder.codePlain(known.side, 8) : 0;
  if (side > 0 && rows % (side * side) !== 0) throw invalidCode('has an image size that does not fit the tensor');
  const negatives = context.levels > 1 ? coder.codePlain(known.negatives, 8) : 0;
  if (negatives > context.levels) throw invalidCode('has more negative values than its codebook holds');

  const grid = new Grid(rows, side);
  const neighborContext = new NeighborContext(rows, grid);
  const positions = density < ALL ? new PositionModel(rows, grid, neighborContext, densityOf(density)) : null;
  const values = new ValueModel(neighborContext, context.levels, negatives);
  forEachLine(columns, rows, (column) => {
    neighborContext.clear();
    positions?.startColumn();
    values.startColumn();
    for (let row = 0, at = column; row < rows; row++, at += columns) {
      const code = codes[at]!;
      if (positions !== null && positions.code(coder, code > 0 ? 1 : 0, row) === 0) continue;
      codes[at] = values.code(coder, code, row);
      neighborContext.add(row, values.valueOf(codes[at]!));
    }
  });
}
