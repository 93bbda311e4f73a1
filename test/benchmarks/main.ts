import '../../src/support/polyfill.ts';
import { execFile } from 'node:child_process';
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { ownPeerCommand } from '../../runner/local/peer-process.ts';
import type { Summary } from '../../runner/summary/summary.ts';
import { accuracyByBytes } from './accuracy-by-bytes.ts';
import { argumentsOf, USUAL_PAGE } from './benchmark.ts';
import { benchmarks, headline, PLOT } from './benchmarks.ts';
import { withBlock } from './blocks.ts';
import { datasetPath, findDataset } from './local-datasets.ts';

/**
 * Measures the figures of the manual anew and writes them there, and the README's plot. What has been measured in the folder
 * already is taken from there.
 *
 *     npm run benchmarks -- [--data DIR] [--cifar CIFAR] [--text TEXT] [--out FOLDER] [NAME...]
 */

/** The longest output is a summary. */
const MOST_BYTES = 1 << 26;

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
    `no benchmark is called ${unknown.join(', ')}; there are ${benchmarks.map(({ name }) => name).join(', ')}`,
  );
  process.exit(2);
}
const chosen = benchmarks.filter(({ name }) => positionals.length === 0 || positionals.includes(name));
const minutes = chosen.reduce((sum, benchmark) => sum + benchmark.minutes, 0);
console.log(`${chosen.length} benchmarks, about ${minutes} minutes on two cores`);
for (const { name, page = USUAL_PAGE, minutes: own, commands, tell } of chosen) {
  console.log(`\n${name}, about ${own} minutes`);
  const out = join(values.out, name);
  // A comparison goes on with the runs that it has.
  if (commands[0]!.startsWith('run ')) await rm(out, { recursive: true, force: true });
  const results: unknown[] = [];
  for (const command of commands) results.push(await resultOf(command, out));
  const told = await tell(results, out);
  const lines = commands.map((command) => `murmur ${command}`).join('\n');
  await fill(page, name, `\`\`\`\n${lines}\n\`\`\`\n\n${told}`);
  if (!PLOT.startsWith(name)) continue;
  const [run] = await readdir(out);
  await writeFile(join('docs', PLOT), await accuracyByBytes(join(out, run!)));
  await fill('README.md', name, headline(results[0] as Summary));
}

/** Runs a command of `murmur`; what its last line says. */
async function resultOf(command: string, out: string): Promise<unknown> {
  console.log(`murmur ${command}`);
  const args = argumentsOf(command, { DIR: values.data, CIFAR: values.cifar, TEXT: values.text });
  const { module, execArgv } = ownPeerCommand();
  const running = promisify(execFile)(process.execPath, [...execArgv, module, ...args, '--json', '--out', out], {
    maxBuffer: MOST_BYTES,
  });
  running.child.stderr!.pipe(process.stderr);
  // One that misses its target tells that in its figures.
  const { stdout } = await running.catch((error) => {
    if (error.code === 3) return error as { stdout: string };
    throw error;
  });
  return JSON.parse(stdout.trim().split('\n').at(-1)!);
}

async function fill(file: string, name: string, text: string): Promise<void> {
  await writeFile(file, withBlock(await readFile(file, 'utf8'), name, text));
}
