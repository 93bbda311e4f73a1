import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { statfs } from 'node:fs/promises';
import { createServer } from 'node:net';
import { homedir } from 'node:os';
import { promisify } from 'node:util';
import { formatBytes } from '../../src/support/format.ts';
import { bad, type Finding, good, unknown } from './finding.ts';

const run = promisify(execFile);
const TOOL_TIMEOUT_MS = 10_000;
const LEAST_NODE = 20;
/** A data set, its cache, and the checkpoints and replicas of a large model. */
const LEAST_FREE_BYTES = 2 ** 30;

/** What this machine has for a peer, whose first port is to be `port`. */
export function machineFindings(port: number): Promise<Finding>[] {
  return [
    nodeVersion(),
    gpu(),
    freePort(port),
    clock(),
    freeDisk('disk for results', process.cwd()),
    freeDisk('disk for data sets', homedir()),
  ];
}

async function nodeVersion(): Promise<Finding> {
  const found = `${process.version} on ${process.platform}-${process.arch}`;
  return Number(process.versions.node.split('.')[0]) >= LEAST_NODE
    ? good('node', found)
    : bad('node', found, `install Node ${LEAST_NODE} or later`);
}

async function gpu(): Promise<Finding> {
  const query = ['--query-gpu=name,memory.total,driver_version', '--format=csv,noheader'];
  const said = await saidBy('nvidia-smi', ...query);
  return said === null
    ? unknown('gpu', 'nvidia-smi tells of none', 'peers compute on the processor; GPUs of others: murmur setup webgpu')
    : good('gpu', `${said.replaceAll('\n', '; ')} (name, memory, driver)`);
}

async function freePort(port: number): Promise<Finding> {
  const server = createServer();
  try {
    await once(server.listen(port), 'listening');
    return good('port', `${port} is free`);
  } catch (error) {
    const found = `${port} is not to be had (${(error as NodeJS.ErrnoException).code})`;
    return bad('port', found, 'end what listens there, or give the peer another one with --port or --listen');
  } finally {
    server.close();
  }
}

async function clock(): Promise<Finding> {
  const said = await saidBy('timedatectl', 'show', '--property=NTPSynchronized', '--value');
  if (said === 'yes') return good('clock', 'follows a time server');
  const hint = 'turn on NTP, or compare with a peer by --join: ages and times in reports need clocks that agree';
  return said === 'no' ? bad('clock', 'follows no time server', hint) : unknown('clock', 'not told here', hint);
}

async function freeDisk(check: string, folder: string): Promise<Finding> {
  const { bavail, bsize } = await statfs(folder);
  const found = `${formatBytes(bavail * bsize)} free in ${folder}`;
  return bavail * bsize >= LEAST_FREE_BYTES
    ? good(check, found)
    : bad(check, found, 'make room, or use another folder');
}

/** Null where there is no such tool, or it fails. */
async function saidBy(tool: string, ...args: readonly string[]): Promise<string | null> {
  try {
    return (await run(tool, args, { timeout: TOOL_TIMEOUT_MS })).stdout.trim() || null;
  } catch {
    return null;
  }
}
