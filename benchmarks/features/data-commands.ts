import { formatCount } from '../../src/support/format.ts';
import type { Bench, Row } from './bench.ts';

const TABLES = [
  { format: 'csv', sizes: [2_000, 400_000] },
  { format: 'parquet', sizes: [2_000, 400_000] },
  { format: 'jsonl', sizes: [2_000, 200_000] },
  { format: 'xlsx', sizes: [2_000, 40_000] },
];
const IMAGES = [
  { format: 'jpg', sizes: [40, 800] },
  { format: 'png', sizes: [40, 400] },
];

/** Times `murmur data`. */
export async function* dataCommands(bench: Bench): AsyncGenerator<Row> {
  for (const { format, sizes } of TABLES) {
    for (const rows of sizes) {
      const file = await bench.input(`table-${rows}.${format}`);
      const rival = await bench.rival('pandas', 'table', file);
      const input = `${formatCount(rows)} rows of ${format}`;
      yield { feature: '`data`', input, ...(await bench.murmur(['data', file])), rival };
    }
  }
  for (const count of [1_000, 200_000]) {
    const file = await bench.input(`digits-${count}.npz`);
    const rival = await bench.rival('NumPy', 'arrays', file);
    const input = `${formatCount(count)} images in npz`;
    yield { feature: '`data`', input, ...(await bench.murmur(['data', file])), rival };
  }
  for (const { format, sizes } of IMAGES) {
    for (const count of sizes) {
      const folder = await bench.input(`photos-${count}.${format}s`);
      const rival = await bench.rival('Pillow', 'photos', folder);
      const input = `${count} photos in ${format}`;
      yield { feature: '`data --check`', input, ...(await bench.murmur(['data', '--check', folder])), rival };
    }
  }
}
