import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Hosts } from '../runner/local/hosts.ts';
import type { Benchmark } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { outputOf, readCachedOutput } from './commands.ts';

const ADDRESSES = { first: ['10.0.0.1'], second: ['10.0.0.2'] };
const MBITS = 20;
const RUNS = [
  { system: 'DDP', flags: ['--plain', '--epochs=2'] },
  { system: '`join_ddp`', flags: ['--epochs=2'] },
  { system: '`join_ddp`', flags: ['--epochs=3'] },
];

interface Epoch {
  readonly epoch: number;
  readonly loss: number;
  readonly seconds: number;
}

/** Runs examples/ddp.py with torchrun on two virtual hosts, and returns what rank 0 prints after each epoch. */
export async function runDdpExample(python: string, ranksPerHost: number, flags: readonly string[]): Promise<Epoch[]> {
  const hosts = await Hosts.start(ADDRESSES);
  try {
    hosts.limit(MBITS);
    const torchrun = [python, '-m', 'torch.distributed.run', '--nnodes=2', `--nproc-per-node=${ranksPerHost}`];
    const [output] = await Promise.all(
      hosts.names.map((host, rank) => {
        const place = [`--node-rank=${rank}`, `--master-addr=${ADDRESSES.first[0]}`];
        const variables = { GLOO_SOCKET_IFNAME: 'eth0', OMP_NUM_THREADS: '1' };
        return outputOf([...hosts.on(host), ...torchrun, ...place, 'examples/ddp.py', ...flags], variables);
      }),
    );
    const lines = [...output!.matchAll(/^epoch (\d+): validation loss (\S+) after (\S+) s$/gm)];
    return lines.map(([, epoch, loss, seconds]) => ({
      epoch: Number(epoch),
      loss: Number(loss),
      seconds: Number(seconds),
    }));
  } finally {
    await hosts.close();
  }
}

/** Measures the same DDP script with and without `join_ddp`, over a slow link. */
export const ddpHosts: Benchmark = {
  name: 'ddp-hosts',
  minutes: 5,
  isOptional: true,
  async run({ out, python, cachedOnly }) {
    const rows: string[][] = [];
    for (const [index, { system, flags }] of RUNS.entries()) {
      const file = join(out, `${index}.jsonl`);
      if (!cachedOnly && !existsSync(file))
        await writeFile(file, JSON.stringify((await runDdpExample(python, 1, flags)).at(-1)));
      const [last] = await readCachedOutput<Epoch>(file);
      if (last === undefined) return NOT_MEASURED;
      rows.push([system, `${last.epoch}`, last.loss.toFixed(3), `${last.seconds.toFixed(1)} s`]);
    }
    return markdownTable([['system', 'epochs', 'validation loss', 'time'], ...rows]);
  },
};
