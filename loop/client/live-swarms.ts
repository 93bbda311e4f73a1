import { resolve } from 'node:path';
import type { LoopOptions } from '../process/loop-options.ts';
import { failProcess } from './exit-status.ts';
import type { LoopTensor } from './loop-tensors.ts';

interface Member {
  readonly resources: readonly unknown[];
  readonly leaveBecause: (reason: string) => Promise<void>;
  /** Leaves, and throws if the last checkpoint fails. Null if the peer writes none to a real disk. */
  readonly saveAndLeave: ((reason: string) => Promise<void>) | null;
  /** Runs if the script ends without an error. Null if the peer's loop is only one of many in a simulation. */
  readonly beforeExit: (() => void) | null;
}

/** The peers of this process that have not left, each with what no other peer can use at the same time. */
const live = new Map<object, Member>();
let hasCrashed = false;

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
  const holders = [...live.values()].filter((member) => member.resources.some((resource) => wanted.has(resource)));
  await Promise.all(holders.map(({ leaveBecause }) => leaveBecause('the script has joined again')));
  return holders.length > 0;
}

export function register(swarm: object, member: Member): void {
  live.set(swarm, member);
  if (member.saveAndLeave !== null) process.off('beforeExit', saveAll).once('beforeExit', saveAll);
  if (member.beforeExit === null) return;
  process.off('uncaughtExceptionMonitor', noteCrash).on('uncaughtExceptionMonitor', noteCrash);
  process.off('exit', onExit).on('exit', onExit);
}

/** A script that ends without `leave` waits for its last checkpoints, and fails without them. */
function saveAll(): void {
  for (const { saveAndLeave, beforeExit } of live.values()) {
    if (saveAndLeave === null) continue;
    beforeExit?.();
    saveAndLeave('the script has ended').catch(failProcess);
  }
}

function noteCrash(): void {
  hasCrashed = true;
}

function onExit(status: number): void {
  // After an exception, its stack is the better explanation.
  if (hasCrashed && status !== 0) return;
  for (const { beforeExit } of live.values()) beforeExit?.();
}

export function unregister(swarm: object): void {
  live.delete(swarm);
}
