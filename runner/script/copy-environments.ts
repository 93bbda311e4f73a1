import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { availableParallelism } from 'node:os';
import { formatSharedKey, KEY_BYTES } from '../../protocols/transports/libp2p/shared-key.ts';
import type { ScriptScenario } from '../../scenarios/script-scenario.ts';
import { gpuForRank, parseGpuList } from '../../trainer/compute/gpu-assignment.ts';

/** `nvidia-smi` can hang if a GPU has fallen off the bus. */
const LIST_GPUS_TIMEOUT_MS = 20_000;

type SwarmSettings = Pick<ScriptScenario, 'name' | 'peers' | 'budget' | 'seed'>;

export interface LocalSwarm extends SwarmSettings {
  /** The loopback port of shard 0, which the other copies join. */
  readonly port: number;
  /** The absolute path of the event log that all copies append to. */
  readonly eventsFile: string;
}

/**
 * Returns the variables of a copy, wherever it runs. It does not set `RANK`, `WORLD_SIZE` or `LOCAL_RANK`, because libraries such as
 * the Hugging Face Trainer would take them as a request for DDP.
 */
export function copyVariables({ name, peers, budget, seed }: SwarmSettings, shard: number): Record<string, string> {
  return {
    MURMUR_PEERS: String(peers),
    MURMUR_SHARD: String(shard),
    PYTHONUNBUFFERED: '1',
    ...(name !== undefined && { MURMUR_NAME: name }),
    ...(budget !== null && { MURMUR_BUDGET: String(budget) }),
    ...(seed !== undefined && { MURMUR_SEED: String(seed), PYTHONHASHSEED: String(seed) }),
  };
}

/** Returns the environment of each copy of a real swarm on this machine. */
export function copyEnvironments(swarm: LocalSwarm, inherited: NodeJS.ProcessEnv): NodeJS.ProcessEnv[] {
  const { peers, port, eventsFile } = swarm;
  const key = formatSharedKey(randomBytes(KEY_BYTES));
  const shareOf = machineShares(peers, inherited);
  return Array.from({ length: peers }, (_, shard) => ({
    ...shareOf(shard),
    ...copyVariables(swarm, shard),
    MURMUR_LISTEN: loopback(shard === 0 ? port : 0),
    MURMUR_JOIN: loopback(port),
    MURMUR_KEY: key,
    MURMUR_EVENTS: eventsFile,
  }));
}

/** Returns a function that gives a copy its GPU, and one of this many `parts` of the cores. */
export function machineShares(parts: number, inherited: NodeJS.ProcessEnv): (rank: number) => NodeJS.ProcessEnv {
  const visible = inherited['CUDA_VISIBLE_DEVICES'];
  const gpus = visible === undefined ? listGpus() : [];
  return (rank) => {
    const gpu = gpuForRank(rank, visible, () => gpus);
    return {
      OMP_NUM_THREADS: String(Math.max(1, Math.floor(availableParallelism() / parts))),
      ...inherited,
      MURMUR_LOCAL_RANK: String(rank),
      ...(gpu !== null && { CUDA_VISIBLE_DEVICES: gpu }),
    };
  };
}

function loopback(port: number): string {
  return `/ip4/127.0.0.1/tcp/${port}`;
}

function listGpus(): string[] {
  const options = { encoding: 'utf8', timeout: LIST_GPUS_TIMEOUT_MS, killSignal: 'SIGKILL' } as const;
  return parseGpuList(spawnSync('nvidia-smi', ['-L'], options).stdout ?? '');
}
