import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Benchmark } from '../benchmark.ts';
import { NOT_MEASURED } from '../blocks.ts';
import { readCachedOutput } from '../commands.ts';
import { Bench, type Row } from './bench.ts';
import { clientCalls } from './client-calls.ts';
import { dataCommands } from './data-commands.ts';
import { launchCommands } from './launch-commands.ts';
import { modelCommands } from './model-commands.ts';
import { ratioTable } from './ratio-table.ts';
import { runCommands } from './run-commands.ts';
import { studyCommands } from './study-commands.ts';
import { trainingCommands } from './training-commands.ts';

interface Group {
  readonly measure: (bench: Bench) => AsyncIterable<Row>;
  /** A shared machine may be slow for a minute, so the short measurements are repeated, far apart. */
  readonly passes: number;
}

const groups: Readonly<Record<string, Group>> = {
  data: { measure: dataCommands, passes: 3 },
  training: { measure: trainingCommands, passes: 1 },
  studies: { measure: studyCommands, passes: 1 },
  models: { measure: modelCommands, passes: 2 },
  calls: { measure: clientCalls, passes: 3 },
  runs: { measure: runCommands, passes: 1 },
  launch: { measure: launchCommands, passes: 1 },
};
const MAX_PASSES = Math.max(...Object.values(groups).map(({ passes }) => passes));

/** Times every command and client call beside the fastest other tool for the same job. */
export const features: Benchmark = {
  name: 'features',
  page: 'benchmarks/FEATURES.md',
  minutes: 32,
  isOptional: true,
  async run({ out, python, datasets, cachedOnly }) {
    const folder = join(out, 'work');
    await mkdir(folder, { recursive: true });
    const rows: Row[] = [];
    for (let pass = 1; pass <= MAX_PASSES; pass++) {
      for (const [name, { measure, passes }] of Object.entries(groups)) {
        if (pass > passes) continue;
        const file = join(out, `${name}-${pass}.jsonl`);
        if (!cachedOnly && !existsSync(file)) await save(file, measure(await Bench.open(folder, python, datasets)));
        rows.push(...(await readCachedOutput<Row>(file)));
      }
    }
    return rows.length === 0 ? NOT_MEASURED : ratioTable(rows);
  },
};

async function save(file: string, rows: AsyncIterable<Row>): Promise<void> {
  let lines = '';
  for await (const row of rows) {
    console.log(JSON.stringify(row));
    lines += `${JSON.stringify(row)}\n`;
  }
  await writeFile(file, lines);
}
