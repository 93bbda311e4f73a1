import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { availableParallelism } from 'node:os';
import { formatSharedKey, KEY_BYTES } from '../../protocols/transports/libp2p/shared-key.ts';
import { gpuForRank, parseGpuList } from '../../trainer/compute/gpu-assignment.ts';

/** `nvidia-smi` can hang if a GPU has fallen off the bus. */
const LIST_GPUS_TIMEOUT_MS = 20_000;

export interface LocalSwarm {
  readonly peers: number;
  /** The loopback port of shard 0, which the other copies join. */
  readonly port: number;
  /** The absolute path of the event log that all copies append to. */
  readonly eventsFile: string;
  /** Bytes per second, or null for no limit. */
  readonly budget: number | null;
}

/**
 * Returns the environment of each copy. It does not set `RANK`, `WORLD_SIZE` or `LOCAL_RANK`, because libraries such as
 * the Hugging Face Trainer would take them as a request for DDP.
 */
export function copyEnvironments(
  { peers, port, eventsFile, budget }: LocalSwarm,
  inherited: NodeJS.ProcessEnv,
): NodeJS.ProcessEnv[] {
  const key = formatSharedKey(randomBytes(KEY_BYTES));
  const visible = inherited['CUDA_VISIBLE_DEVICES'];
  const gpus = visible === undefined ? listGpus() : [];
  return Array.from({ length: peers }, (_, shard) => {
    const gpu = gpuForRank(shard, visible, () => gpus);
    return {
      OMP_NUM_THREADS: String(Math.max(1, Math.floor(availableParallelism() / peers))),
      ...inherited,
      MURMUR_PEERS: String(peers),
      MURMUR_SHARD: String(shard),
      MURMUR_LOCAL_RANK: String(shard),
      MURMUR_LISTEN: loopback(shard === 0 ? port : 0),
      MURMUR_JOIN: loopback(port),
      MURMUR_KEY: key,
      MURMUR_EVENTS: eventsFile,
      PYTHONUNBUFFERED: '1',
      ...(budget === null ? {} : { MURMUR_BUDGET: String(budget) }),
      ...(gpu === null ? {} : { CUDA_VISIBLE_DEVICES: gpu }),
    };
  });
}

function loopback(port: number): string {
  return `/ip4/127.0.0.1/tcp/${port}`;
}

function listGpus(): string[] {
  const options = { encoding: 'utf8', timeout: LIST_GPUS_TIMEOUT_MS, killSignal: 'SIGKILL' } as const;
  return parseGpuList(spawnSync('nvidia-smi', ['-L'], options).stdout ?? '');
}
