import { drawSharedKey, formatSharedKey } from '../../protocols/transports/libp2p/shared-key.ts';
import type { MachineParts } from '../../runner/local/machine-shares.ts';
import { machineShares } from '../../runner/local/machine-shares.ts';
import type { ScriptScenario } from './script-scenario.ts';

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
  const key = formatSharedKey(drawSharedKey());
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

function loopback(port: number): string {
  return `/ip4/127.0.0.1/tcp/${port}`;
}
