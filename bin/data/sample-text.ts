import { formatList } from '../../src/support/format.ts';
import { type Image, withChannels } from '../../trainer/data/images/image.ts';
import { scalingOf } from '../../trainer/data/images/normalization.ts';
import { resized } from '../../trainer/data/images/resize.ts';
import type { Preparation } from '../../trainer/data/preparation.ts';
import { type NumberColumn, type PreparedColumn, widthOf } from '../../trainer/data/tables/table-preparation.ts';
import { tokenizerOf } from '../../trainer/data/text/tokens.ts';

/** The size of an image preview. Three fit side by side in a terminal, whose characters are twice as high as wide. */
const COLUMNS = 24;
const ROWS = 12;
/** Ordered from dark to light, for terminals with a dark background. */
const SHADES = ' .:-=+*#%@';
const MAX_TEXT = 400;

/** Renders a preprocessed sample as lines of text. */
export function sampleText(
  sample: Float32Array,
  shape: readonly number[],
  preparation: Preparation | null,
): readonly string[] {
  const input = preparation?.input;
  if (input?.kind === 'text') return [JSON.stringify(tokenizerOf(input.tokens).decode(sample).slice(0, MAX_TEXT))];
  if (input?.kind === 'table') return [formatList(cellsOf(sample, input.columns))];
  if (input?.kind === 'numbers') {
    const { mean, deviation } = input;
    return [
      formatList(
        Array.from(sample, (value, at) => unscaled(value, mean[at % mean.length]!, deviation[at % mean.length]!)),
      ),
    ];
  }
  return imageLines(imageOf(sample, shape));
}

/** Undoes standardization and formats the value. */
export function unscaled(value: number, mean: number, deviation: number): string {
  return String(Number((value * deviation + mean).toPrecision(4)));
}

/** Formats a row's cells as name and value, and skips missing ones. */
function cellsOf(sample: Float32Array, columns: readonly PreparedColumn[]): string[] {
  let at = 0;
  return columns.flatMap((column) => {
    const from = at;
    at += widthOf(column);
    if (column.missing && sample[at - 1] === 1) return [];
    if (column.kind === 'number') return `${column.name} ${numberText(sample[from]!, column)}`;
    if (column.kind === 'hashed') return `${column.name} (category)`;
    return `${column.name} ${column.values[sample.subarray(from).indexOf(1)]}`;
  });
}

function numberText(value: number, { mean, deviation, unit }: NumberColumn): string {
  if (unit === 'percent') return `${unscaled(value, 100 * mean, 100 * deviation)}%`;
  if (unit !== 'date') return unscaled(value, mean, deviation);
  // Round to the hour, because a date at midnight can come back from float32 as the end of the previous day.
  const hours = Math.round(24 * (value * deviation + mean));
  return new Date(hours * 3_600_000).toISOString().slice(0, 10);
}

function imageOf(sample: Float32Array, shape: readonly number[]): Image {
  const [height = 1, width = 1, channels = 1] = shape;
  const { mean, deviation } = scalingOf(channels);
  const pixels = Uint8Array.from(sample, (value, at) => {
    const share = value * deviation[at % channels]! + mean[at % channels]!;
    return Math.round(255 * Math.min(1, Math.max(0, share)));
  });
  return { width, height, channels: channels === 1 ? 1 : 3, pixels };
}

function imageLines(image: Image): string[] {
  const { pixels } = resized(withChannels(image, 1), COLUMNS, ROWS);
  return Array.from({ length: ROWS }, (_, row) =>
    Array.from(pixels.subarray(row * COLUMNS, (row + 1) * COLUMNS), (level) =>
      SHADES.charAt(Math.floor((level * SHADES.length) / 256)),
    ).join(''),
  );
}
