import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { sum } from '../../runner/results/report/over-peers.ts';
import { configError } from '../../src/support/errors.ts';
import { formatBytes, formatQuantity } from '../../src/support/format.ts';
import { hostMemory } from '../../src/system/host-memory.ts';
import { sizeOf } from '../client/loop-tensors.ts';
import type { RequestOf } from '../process/messages.ts';
import type { ClientConnection } from './client-connection.ts';

/** The shared sum, the residual, the initial weights, those handed out, and room for updates and a checkpoint. */
const SIDECAR_BYTES_PER_PARAMETER = 28;
/** A loop on the CPU allocates its gradients and Adam's moments only after it has joined. */
const OPTIMIZER_BYTES_PER_PARAMETER = 12;
/** The process that connects a script to the simulator. */
const PROXY_BYTES = 40e6;

/** Estimates the memory of a simulation from its first copy, before the others start. Throws CONFIG_INVALID. */
export function requireMemoryFor(copies: number, { pid, opening }: ClientConnection): void {
  const perParameter = SIDECAR_BYTES_PER_PARAMETER + (opening.isAccelerated ? 0 : OPTIMIZER_BYTES_PER_PARAMETER);
  const each = privateBytesOf(pid) + PROXY_BYTES + perParameter * parametersIn(opening);
  const fitting = Math.floor(hostMemory() / each);
  if (copies <= fitting) return;
  const problem = `${formatQuantity(copies, 'simulated peer')} would need about ${formatBytes(copies * each)} of memory, but this machine has ${formatBytes(hostMemory())}`;
  const hint = fitting < 2 ? 'simulate a smaller model, or use murmur estimate' : `simulate at most ${fitting} peers`;
  throw configError('peers', problem, hint);
}

export function parametersIn({ tensors }: RequestOf<'open'>): number {
  return sum(tensors.filter(({ role }) => role === 'trainable').map(sizeOf));
}

/** Where the system tells them apart, this leaves out the libraries that all copies share. Returns 0 if it is unknown. */
function privateBytesOf(pid: number): number {
  try {
    return 1024 * Number(/^RssAnon:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]);
  } catch {
    return 1024 * Number(spawnSync('ps', ['-o', 'rss=', '-p', String(pid)], { encoding: 'utf8' }).stdout) || 0;
  }
}
