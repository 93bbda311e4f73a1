import '../../src/support/polyfill.ts';
import { parseArgs } from 'node:util';
import { candidates, compareRivals } from './rivals.ts';

/**
 * Runs a part of the `rivals` benchmark and prints its table. Finished runs in the output folder are reused, unless
 * `--rerun` is given. `--first` tries only the first configuration of each system.
 *
 *     npx tsx test/benchmarks/rivals-main.ts --cifar CIFAR [--out FOLDER] [--seed N] [--first] [--rerun] [SYSTEM...]
 */

const { values, positionals } = parseArgs({
  options: {
    cifar: { type: 'string' },
    out: { type: 'string', default: 'runs/benchmarks/rivals' },
    seed: { type: 'string', default: '1' },
    first: { type: 'boolean', default: false },
    rerun: { type: 'boolean', default: false },
  },
  allowPositionals: true,
});
const known = [...new Set(candidates.map(({ system }) => system))];
const systems = positionals.length > 0 ? positionals : known;
if (!systems.every((system) => known.includes(system)) || !/^\d+$/.test(values.seed)) {
  console.error(`expected an integer seed, and systems from ${known.join(', ')}`);
  process.exit(2);
}
const chosen = systems.flatMap((name) =>
  candidates.filter(({ system }) => system === name).slice(0, values.first ? 1 : undefined),
);
const { cifar, out, seed, rerun } = values;
console.log(
  await compareRivals({ candidates: chosen, seed: Number(seed), cifar, out, runs: rerun ? 'all' : 'missing' }),
);
