/** The worker thread of parquet-trial.ts. */

import { serveJobs } from '../../../src/system/limited-workers.ts';
import { scanOf } from './parquet-scan.ts';
import type { Trial } from './parquet-trial.ts';

serveJobs(async ({ byteLength, metadata, columns, rowStart, rowEnd }: Trial, ask) => {
  const { readColumn } = await scanOf({ byteLength, slice: (start, end) => ask([start, end]) }, metadata);
  await Promise.all(columns.map((column) => readColumn({ column, rowStart, rowEnd })));
});
