import { join } from 'node:path';
import { Command } from 'commander';
import { requirePrunable } from '../peer/check-manifest.ts';
import {
  compareCompression,
  compressedBy,
  compressionMethods,
  suitedMethods,
} from '../scenarios/comparison/compression.ts';
import { formatBytes, formatCount, formatSeconds, formatShare } from '../scenarios/format.ts';
import { modelOf } from '../scenarios/model.ts';
import { ownPeerCommand } from '../scenarios/runner/peer-process.ts';
import { nodeDisk } from '../src/support/disk.ts';
import { registered } from '../src/support/registered.ts';
import { systemClock } from '../src/support/system-clock.ts';
import { columns } from './columns.ts';
import { exitStatus } from './exit-status.ts';
import { collect } from './flags.ts';
import { scenarioOf } from './scenario-flags.ts';
import { stopWhenTold } from './stop-on-signals.ts';

interface CompressionFlags {
  methods?: string[];
  quick?: boolean;
  set?: string[];
  out: string;
  json?: boolean;
}

/** The scenarios that train networks with small replicas, and what is changed in them. */
const scenarios = new Map<string, readonly string[]>([
  ['lenet-300-100', []],
  // Its scenario's density is chosen for one method.
  ['lenet-5', ['compression.density=0.02']],
  ['cifar10-cnn', []],
  // Its scenario prunes nothing: all pruners would be one.
  ['gpt-char', ['compression.density=0.5', 'compression.levels=8']],
]);
/** A run of `--quick` is so many times shorter. */
const QUICKER = 8;

export const compareCompressionCommand = new Command('compare-compression')
  .description('measure which way of pruning and quantising suits a network')
  .argument('<network>', `one of ${[...scenarios.keys()].join(', ')}`)
  .option('--methods <names>', 'what to compare, such as global,ternary; left out, all that suit it', parseMethods)
  .option('--quick', 'train briefly, for a first impression')
  .option('--set <path=value>', 'set any field of the scenario, such as data.path=FOLDER (repeatable)', collect)
  .option('--out <folder>', 'where the comparison has its folder', 'runs')
  .option('--json', 'print the results as JSON on standard output, and progress on standard error')
  .action(async (network: string, flags: CompressionFlags) => {
    process.exitCode = await compareMethods(network, flags);
  });

function parseMethods(text: string): string[] {
  const names = text.split(',').map((name) => name.trim());
  for (const name of names) registered(compressionMethods, name, '--methods');
  return [...new Set(names)];
}

async function compareMethods(
  network: string,
  { methods: chosen, quick, set = [], out, json }: CompressionFlags,
): Promise<number> {
  const changed = registered(scenarios, network, 'network');
  const name = `pruned-${network}`;
  const { samples } = (await scenarioOf(name, {})).limits;
  const shorter = quick ? [`limits.samples=${Math.round(samples / QUICKER)}`] : [];
  const scenario = await scenarioOf(name, { set: [...changed, ...shorter, ...set] });
  const model = await modelOf(scenario, process.cwd());
  for (const method of chosen ?? []) {
    requirePrunable({ peers: scenario.peers, model, compression: compressedBy(method, scenario.compression) });
  }
  const methods = chosen ?? suitedMethods(model);
  const signals = stopWhenTold();
  const folder = join(out, `compression-${network}`);
  const progress = json ? process.stderr : process.stdout;
  try {
    const result = await compareCompression(
      { clock: systemClock, peerCommand: ownPeerCommand(), progress, interrupt: signals.signal },
      { network, scenario, methods, folder, working: process.cwd() },
    );
    if (result === null) {
      process.stderr.write('murmur: interrupted\n');
      return exitStatus.failed;
    }
    await nodeDisk.replace(join(folder, 'compression.json'), Buffer.from(`${JSON.stringify(result, null, 2)}\n`));
    const rows = result.methods.map(({ name, bytes, ratio, accuracy, loss, multiplyAdds, seconds, published }) => [
      name,
      formatBytes(bytes),
      ratio.toFixed(1),
      formatShare(accuracy),
      loss?.toFixed(3) ?? '',
      formatCount(multiplyAdds),
      formatSeconds(seconds),
      published === null ? '' : `${published.ratio}, ${formatShare(published.accuracy)}`,
    ]);
    const titles = ['method', 'file', 'ratio', 'accuracy', 'loss', 'multiply-adds', 'time', 'published'];
    progress.write(
      `\n${network}, ${formatShare(result.unpruned)} and a loss of ${result.unprunedLoss?.toFixed(3)} with whole replicas\n`,
    );
    progress.write(`${columns([titles, ...rows], ['method']).join('\n')}\n`);
    for (const { name, published } of result.methods) {
      if (published !== null) progress.write(`published for ${name}: ${published.source}\n`);
    }
    if (json) process.stdout.write(`${JSON.stringify(result)}\n`);
    return exitStatus.reached;
  } finally {
    signals.release();
  }
}
