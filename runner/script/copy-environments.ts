import { randomBytes } from 'node:crypto';
import { availableParallelism } from 'node:os';
import { formatSharedKey, KEY_BYTES } from '../../protocols/transports/libp2p/shared-key.ts';
import type { ScriptScenario } from '../../scenarios/script-scenario.ts';
import { gpuShare, parseVisibleDevices } from '../../trainer/compute/gpu-assignment.ts';
import { computeGpus } from '../../trainer/machine/nvidia-gpus.ts';

/** By default, JAX and TensorFlow reserve most of a GPU's memory at their first operation. */
const WITHOUT_PREALLOCATION = { XLA_PYTHON_CLIENT_PREALLOCATE: 'false', TF_FORCE_GPU_ALLOW_GROWTH: 'true' };

/** Into how many parts a machine is divided. Both default to the number of copies. */
interface MachineParts {
  readonly coreParts?: number;
  readonly gpuParts?: number | undefined;
}

type SwarmSettings = Pick<ScriptScenario, 'name' | 'peers' | 'budget' | 'seed'>;

export interface LocalSwarm extends SwarmSettings, Pick<MachineParts, 'gpuParts'> {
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
    ...(seed !== undefined && { MURMUR_SEED: String(seed) }),
    // Otherwise the order of a set of strings, such as class names, would differ between the copies.
    PYTHONHASHSEED: String(seed ?? 1),
  };
}

/** Returns the environment of each copy of a real swarm on this machine. */
export function copyEnvironments(swarm: LocalSwarm, inherited: NodeJS.ProcessEnv): NodeJS.ProcessEnv[] {
  const { peers, port, eventsFile, gpuParts } = swarm;
  const key = formatSharedKey(randomBytes(KEY_BYTES));
  const shareOf = machineShares(peers, inherited, { gpuParts });
  return Array.from({ length: peers }, (_, shard) => ({
    ...shareOf(shard),
    ...copyVariables(swarm, shard),
    MURMUR_LISTEN: loopback(shard === 0 ? port : 0),
    MURMUR_JOIN: loopback(port),
    MURMUR_KEY: key,
    MURMUR_EVENTS: eventsFile,
  }));
}

/** Returns a function that gives each of this many copies its GPUs, and one of `coreParts` parts of the cores. */
export function machineShares(
  copies: number,
  inherited: NodeJS.ProcessEnv,
  { coreParts = copies, gpuParts = copies }: MachineParts = {},
): (rank: number) => NodeJS.ProcessEnv {
  const gpus = visibleGpus(inherited);
  return (rank) => ({
    OMP_NUM_THREADS: String(Math.max(1, Math.floor(availableParallelism() / coreParts))),
    ...(copies > Math.max(1, gpus.length) && WITHOUT_PREALLOCATION),
    ...inherited,
    MURMUR_LOCAL_RANK: String(rank),
    ...(gpus.length > 0 && { CUDA_VISIBLE_DEVICES: gpuShare(gpus, rank, gpuParts).join() }),
  });
}

export function visibleGpus({ CUDA_VISIBLE_DEVICES: visible }: NodeJS.ProcessEnv): string[] {
  return visible === undefined ? computeGpus() : parseVisibleDevices(visible);
}

function loopback(port: number): string {
  return `/ip4/127.0.0.1/tcp/${port}`;
}
