import { resolve } from 'node:path';
import type { LoopOptions } from '../../runner/sidecar/loop-options.ts';
import type { LoopTensor } from './loop-tensors.ts';

interface Member {
  leave(): Promise<void>;
}

/** The peers of this process that have not left, each with what no other peer can use at the same time. */
const live = new Map<Member, readonly unknown[]>();

/** Returns what a peer holds exclusively: its weights, its fixed ports, its state folder and its shard of a run. */
export function resourcesOf(tensors: readonly LoopTensor[], options: LoopOptions): unknown[] {
  const { name, shard, listen = [], join, relay, invite, state } = options;
  const isPlaced = shard !== undefined || process.env['MURMUR_SHARD'] !== undefined;
  return [
    ...tensors.filter(({ role }) => role === 'trainable').map(({ storage }) => storage),
    ...listen.filter((address) => !/[:/]0$/.test(address)),
    ...(state === undefined ? [] : [resolve(state)]),
    ...(isPlaced ? [JSON.stringify([name, shard, join, relay, invite])] : []),
  ];
}

/** Makes the peers that hold any of these resources leave, and returns whether there were any. */
export async function releaseResources(resources: readonly unknown[]): Promise<boolean> {
  const wanted = new Set(resources);
  const holders = [...live].filter(([, held]) => held.some((resource) => wanted.has(resource)));
  await Promise.all(holders.map(([swarm]) => swarm.leave()));
  return holders.length > 0;
}

export function register(swarm: Member, resources: readonly unknown[]): void {
  live.set(swarm, resources);
}

export function unregister(swarm: Member): void {
  live.delete(swarm);
}
