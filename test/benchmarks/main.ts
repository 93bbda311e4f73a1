import '../../src/support/polyfill.ts';
import { execFile } from 'node:child_process';
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { ownPeerCommand } from '../../runner/local/peer-process.ts';
import type { Summary } from '../../runner/summary/summary.ts';
import { accuracyByBytes } from './accuracy-by-bytes.ts';
import { argumentsOf, MAIN_PAGE } from './benchmark.ts';
import { benchmarks, headline, PLOT } from './benchmarks.ts';
import { withBlock } from './blocks.ts';
import { datasetPath, findDataset } from './local-datasets.ts';

/**
 * Runs the benchmarks and writes their results into the manual and the README's plot. Comparisons reuse the finished
 * runs in the output folder.
 *
 *     npm run benchmarks -- [--data DIR] [--cifar CIFAR] [--text TEXT] [--out FOLDER] [NAME...]
 */

/** Large enough for the JSON output of any command. */
const MAX_OUTPUT_BYTES = 1 << 26;

const { values, positionals } = parseArgs({
  options: {
    data: { type: 'string', default: findDataset('mnist') },
    // Only unpacked batches can be read.
    cifar: { type: 'string', default: findDataset('cifar10/test_batch.bin') && datasetPath('cifar10') },
    text: { type: 'string', default: findDataset('text/tinyshakespeare-input.txt') },
    out: { type: 'string', default: 'runs/benchmarks' },
  },
  allowPositionals: true,
});
const unknown = positionals.filter((name) => !benchmarks.some((benchmark) => benchmark.name === name));
if (unknown.length > 0) {
  console.error(
    `unknown benchmark ${unknown.join(', ')}; choose from ${benchmarks.map(({ name }) => name).join(', ')}`,
  );
  process.exit(2);
}
const chosen = benchmarks.filter(({ name }) => positionals.length === 0 || positionals.includes(name));
const minutes = chosen.reduce((sum, benchmark) => sum + benchmark.minutes, 0);
console.log(`${chosen.length} benchmarks, about ${minutes} minutes on two cores`);
for (const { name, page = MAIN_PAGE, minutes: own, commands, format } of chosen) {
  console.log(`\n${name}, about ${own} minutes`);
  const out = join(values.out, name);
  // Only comparisons can resume, so a single run starts from an empty folder.
  if (commands[0]!.startsWith('run ')) await rm(out, { recursive: true, force: true });
  const results: unknown[] = [];
  for (const command of commands) results.push(await resultOf(command, out));
  const markdown = await format(results, out);
  const lines = commands.map((command) => `murmur ${command}`).join('\n');
  await fill(page, name, `\`\`\`\n${lines}\n\`\`\`\n\n${markdown}`);
  if (!PLOT.startsWith(name)) continue;
  const [run] = await readdir(out);
  await writeFile(join('docs', PLOT), await accuracyByBytes(join(out, run!)));
  await fill('README.md', name, headline(results[0] as Summary));
}

/** Runs a `murmur` command and returns its JSON result. */
async function resultOf(command: string, out: string): Promise<unknown> {
  console.log(`murmur ${command}`);
  const args = argumentsOf(command, { DIR: values.data, CIFAR: values.cifar, TEXT: values.text });
  const { module, execArgv } = ownPeerCommand();
  const running = promisify(execFile)(process.execPath, [...execArgv, module, ...args, '--json', '--out', out], {
    maxBuffer: MAX_OUTPUT_BYTES,
  });
  running.child.stderr!.pipe(process.stderr);
  // Exit code 3 means that the target was missed, which is still a valid result.
  const { stdout } = await running.catch((error) => {
    if (error.code === 3) return error as { stdout: string };
    throw error;
  });
  return JSON.parse(stdout.trim().split('\n').at(-1)!);
}

async function fill(file: string, name: string, text: string): Promise<void> {
  await writeFile(file, withBlock(await readFile(file, 'utf8'), name, text));
}
