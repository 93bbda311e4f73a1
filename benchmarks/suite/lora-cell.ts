import { randomBytes } from 'node:crypto';
import { formatSharedKey, KEY_BYTES } from '../../protocols/transports/libp2p/shared-key.ts';
import { Hosts } from '../../runner/local/hosts.ts';
import { jsonLines, outputOf } from '../commands.ts';
import { ALLOCATOR_SETTINGS, FINETUNE_SCRIPT, type FinetuneResult } from '../finetune-script.ts';
import type { Cell, Measurement } from './cells.ts';
import { mean } from './mean.ts';
import type { LoraWorkload } from './workloads.ts';

const CURVE_POINTS = 6;
const PORT = 4001;

/** Runs one cell of `finetune.py`. A swarm gets one virtual host per peer. */
export async function runLoraCell(
  { peers, rank, steps }: LoraWorkload,
  { seed, run }: Cell,
  python: string,
  text: string,
): Promise<Measurement> {
  const script = [python, FINETUNE_SCRIPT, text, `--lora=${rank}`, `--steps=${steps}`, `--seed=${seed}`];
  if (typeof run !== 'number') {
    const flags = run === 'alone' ? [] : ['--synchronous', `--curve=${CURVE_POINTS}`];
    const output = await outputOf([...script, `--shards=${peers}`, ...flags], ALLOCATOR_SETTINGS);
    const { loss, curve } = jsonLines<FinetuneResult>(output)[0]!;
    return { score: loss!, ...(curve && { curve: curve.map(([step, score]) => ({ step, score })) }) };
  }
  const results = await runOnHosts(script, peers, run);
  if (new Set(results.map(({ weights }) => weights)).size > 1) {
    throw new Error('the peers finished with different weights');
  }
  const cost = {
    parameters: results[0]!.parameters,
    steps,
    seconds: mean(results.map(({ seconds }) => seconds)),
    computeSeconds: mean(results.map((result) => result.compute_seconds)),
    bytes: results.reduce((sum, result) => sum + result.bytes_sent!, 0),
  };
  return { score: results[0]!.loss!, cost };
}

/** The hosts cannot reach the internet, so a reference must have downloaded the model before. */
async function runOnHosts(script: readonly string[], peers: number, mbits: number): Promise<FinetuneResult[]> {
  const addresses = Array.from({ length: peers }, (_, shard) => `10.0.0.${shard + 1}`);
  const hosts = await Hosts.start(Object.fromEntries(addresses.map((address, shard) => [`peer${shard}`, [address]])));
  const env = {
    ...ALLOCATOR_SETTINGS,
    HF_HUB_OFFLINE: '1',
    OMP_NUM_THREADS: '1',
    MURMUR_KEY: formatSharedKey(randomBytes(KEY_BYTES)),
    MURMUR_PEERS: String(peers),
    MURMUR_JOIN: `${addresses[0]}:${PORT}`,
  };
  try {
    hosts.limit(mbits);
    const outputs = hosts.names.map((host, shard) =>
      outputOf([...hosts.on(host), ...script], {
        ...env,
        MURMUR_SHARD: String(shard),
        MURMUR_LISTEN: `${addresses[shard]}:${PORT}`,
      }),
    );
    return (await Promise.all(outputs)).flatMap(jsonLines<FinetuneResult>);
  } finally {
    await hosts.close();
  }
}
