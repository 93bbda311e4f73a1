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

/** Each group caches its rows in a file of its name. */
const groups: Readonly<Record<string, (bench: Bench) => AsyncIterable<Row>>> = {
  data: dataCommands,
  training: trainingCommands,
  studies: studyCommands,
  models: modelCommands,
  calls: clientCalls,
  runs: runCommands,
  launch: launchCommands,
};

/** Times every command and client call beside the fastest other tool for the same job. */
export const features: Benchmark = {
  name: 'features',
  isPublished: true,
  minutes: 15,
  isOptional: true,
  async run({ out, python, datasets, cachedOnly }) {
    const folder = join(out, 'work');
    await mkdir(folder, { recursive: true });
    const rows: Row[] = [];
    for (const [name, measure] of Object.entries(groups)) {
      const file = join(out, `${name}.jsonl`);
      if (!cachedOnly && !existsSync(file)) {
        let lines = '';
        for await (const row of measure(await Bench.open(folder, python, datasets))) {
          console.log(JSON.stringify(row));
          lines += `${JSON.stringify(row)}\n`;
        }
        await writeFile(file, lines);
      }
      rows.push(...(await readCachedOutput<Row>(file)));
    }
    return rows.length === 0 ? NOT_MEASURED : ratioTable(rows);
  },
};
