import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { ownPeerCommand } from '../../runner/local/peer-process.ts';
import { formatBytes } from '../../src/support/format.ts';
import { type Benchmark, type BenchmarkOptions, DETAILS_PAGE } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { cacheOutput, readCachedOutput } from './commands.ts';
import { ALLOCATOR_SETTINGS, FINETUNE_SCRIPT, type FinetuneResult } from './finetune-script.ts';
import { formatRingShare, ringBytesPerStep } from './ring.ts';

const PEERS = 4;
const DISTILGPT2_PARAMETERS = 81_912_576;

/** Fine-tunes all weights of distilgpt2 under `murmur exec` with a budget. */
export const fineTuning: Benchmark = {
  name: 'fine-tuning',
  page: DETAILS_PAGE,
  minutes: 15,
  async run(options) {
    if (!options.cachedOnly) await measure(options);
    return format(options.out);
  },
};

async function measure({ datasets, out, python, budget }: BenchmarkOptions): Promise<void> {
  if (datasets.text === undefined) return console.log('skipped: --text is not given');
  const script = [python, FINETUNE_SCRIPT, datasets.text];
  const cache = (name: string, ...command: string[]) =>
    cacheOutput(join(out, `${name}.jsonl`), command, ALLOCATOR_SETTINGS);
  await Promise.all([
    cache('alone', ...script, `--shards=${PEERS}`),
    cache('synchronous', ...script, `--shards=${PEERS}`, '--synchronous'),
  ]);
  const { module, execArgv } = ownPeerCommand();
  const flags = [`--peers=${PEERS}`, `--budget=${budget}`, `--out=${out}`];
  await cache(`budget-${budget}`, process.execPath, ...execArgv, module, 'exec', ...flags, '--', ...script);
}

/** Formats the references and every budget that has a cached run. */
async function format(out: string): Promise<string> {
  const read = (name: string) => readCachedOutput<FinetuneResult>(join(out, `${name}.jsonl`));
  const lossOf = (results: readonly FinetuneResult[]) => results.find(({ loss }) => loss !== undefined)?.loss;
  const budgets = (await readdir(out)).flatMap((file) => /^budget-([\d.]+)\.jsonl$/.exec(file)?.[1] ?? []).map(Number);
  if (budgets.length === 0) return NOT_MEASURED;
  const alone = lossOf(await read('alone'));
  const synchronous = lossOf(await read('synchronous'));
  const rows = [
    ['run', 'validation loss', 'gain', 'sent', "of DDP's bytes", 'time in syncs', 'final weights'],
    ['one peer alone', alone?.toFixed(3) ?? 'missing', '', '', '', '', ''],
    ['synchronous', synchronous?.toFixed(3) ?? 'missing', '', '', '', '', ''],
  ];
  for (const budget of budgets.sort((a, b) => b - a)) {
    const peers = await read(`budget-${budget}`);
    const total = (of: (peer: FinetuneResult) => number) => peers.reduce((sum, peer) => sum + of(peer), 0);
    const loss = lossOf(peers)!;
    const sent = total((peer) => peer.bytes_sent!);
    const hasReferences = alone !== undefined && synchronous !== undefined;
    rows.push([
      `four peers, ${formatBytes(budget)}/s each`,
      loss.toFixed(3),
      hasReferences ? `${Math.round((100 * (alone - loss)) / (alone - synchronous))}%` : '',
      formatBytes(sent),
      formatRingShare(sent / total(({ steps }) => steps * ringBytesPerStep(DISTILGPT2_PARAMETERS, PEERS))),
      `${Math.round((100 * total((peer) => peer.blocked_seconds!)) / total(({ seconds }) => seconds))}%`,
      new Set(peers.map(({ weights }) => weights)).size === 1 ? 'identical' : '**different**',
    ]);
  }
  return markdownTable(rows);
}
