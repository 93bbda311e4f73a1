import { rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { Fault, HostName } from './draw-launch.ts';
import type { Lab } from './lab.ts';

const PEER = /^\S*node (loop\.mjs|\S+murmur\.js peer)/;
export const AGENT = /^\S*node agent\.mjs/;
/** The time that a shutdown gives each process. */
const SHUTDOWN_MS = 10_000;

/** Injects a fault into one host, and resolves when the host has recovered. */
export async function injectFault(lab: Lab, host: HostName, { kind, durationMs }: Fault): Promise<void> {
  if (kind === 'peer terminated') return lab.signal(host, 'SIGTERM', PEER);
  if (kind === 'peer killed') return lab.signal(host, 'SIGKILL', PEER);
  if (kind === 'agent killed') return lab.signal(host, 'SIGKILL', AGENT);
  if (kind === 'full disk') {
    const filler = `${lab.diskOf(host)}/filler`;
    const filling = setInterval(() => fill(filler), 50);
    await delay(durationMs);
    clearInterval(filling);
    return rmSync(filler, { force: true });
  }
  lab.disconnect(host);
  if (kind === 'reboot') {
    lab.signal(host, 'SIGTERM');
    for (let ms = 0; ms < SHUTDOWN_MS && lab.processesOn(host).length > 0; ms += 200) await delay(200);
  }
  while (kind !== 'lost connection' && lab.processesOn(host).length > 0) {
    lab.signal(host, 'SIGKILL');
    await delay(10);
  }
  if (kind === 'host dies') return void lab.dead.add(host);
  if (kind === 'power cut') loseUnflushed(lab, host);
  await delay(durationMs);
  lab.reconnect(host);
}

function fill(file: string): void {
  try {
    writeFileSync(file, new Uint8Array(2 ** 24), { flag: 'a' });
  } catch {
    // The disk is full now.
  }
}

/** An agent flushes its journal only when it starts its peers and when it exits. */
function loseUnflushed(lab: Lab, host: HostName): void {
  const files = lab.filesOn(host);
  if (!files.some((file) => file.endsWith('/heartbeat'))) return;
  const [latest] = files
    .filter((file) => file.endsWith('.journal'))
    .sort((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs);
  if (latest !== undefined) truncateSync(latest, Math.floor(0.9 * statSync(latest).size));
}
