import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { statfs } from 'node:fs/promises';
import { createServer } from 'node:net';
import { homedir } from 'node:os';
import { promisify } from 'node:util';
import { nativeProblem } from '../../src/kernels/workspace.ts';
import { formatBytes } from '../../src/support/format.ts';
import { OLDEST_NODE } from '../../src/version.ts';
import { bad, type Finding, good, unknown } from './finding.ts';

const run = promisify(execFile);
const TOOL_TIMEOUT_MS = 10_000;
/** Enough for a data set, its cache, and the checkpoints and model files of a large model. */
const LEAST_FREE_BYTES = 2 ** 30;

/** Checks this machine for a peer that will listen on `port`. */
export function machineFindings(port: number): Promise<Finding>[] {
  return [
    nodeVersion(),
    kernels(),
    gpu(),
    freePort(port),
    clock(),
    freeDisk('disk for results', process.cwd()),
    freeDisk('disk for data sets', homedir()),
  ];
}

async function nodeVersion(): Promise<Finding> {
  const found = `${process.version} on ${process.platform}-${process.arch}`;
  return Number(process.versions.node.split('.')[0]) >= OLDEST_NODE
    ? good('node', found)
    : bad('node', found, `install Node ${OLDEST_NODE} or later`);
}

async function kernels(): Promise<Finding> {
  const problem = nativeProblem();
  if (problem === null) return good('exchange kernels', 'native');
  const hint = 'the results are the same, but syncs of a large model take longer';
  return unknown('exchange kernels', `WebAssembly, because the native ones did not load: ${problem}`, hint);
}

async function gpu(): Promise<Finding> {
  const query = ['--query-gpu=name,memory.total,driver_version', '--format=csv,noheader'];
  const output = await outputOf('nvidia-smi', ...query);
  return output === null
    ? unknown(
        'gpu',
        'nvidia-smi found no GPU',
        'the built-in trainer can use a non-NVIDIA GPU after murmur setup webgpu',
      )
    : good('gpu', `${output.replaceAll('\n', '; ')} (name, memory, driver)`);
}

async function freePort(port: number): Promise<Finding> {
  const server = createServer();
  try {
    await once(server.listen(port), 'listening');
    return good('port', `${port} is free`);
  } catch (error) {
    const found = `${port} is unavailable (${(error as NodeJS.ErrnoException).code})`;
    return bad('port', found, 'stop the process that uses it, or choose another port with --port or --listen');
  } finally {
    server.close();
  }
}

async function clock(): Promise<Finding> {
  const output = await outputOf('timedatectl', 'show', '--property=NTPSynchronized', '--value');
  if (output === 'yes') return good('clock', 'synchronized with NTP');
  const hint = 'timings in reports need synchronized clocks: turn on NTP, or use --join to compare with a peer';
  return output === 'no'
    ? bad('clock', 'not synchronized with NTP', hint)
    : unknown('clock', 'NTP status unknown', hint);
}

async function freeDisk(check: string, folder: string): Promise<Finding> {
  const { bavail, bsize } = await statfs(folder);
  const found = `${formatBytes(bavail * bsize)} free in ${folder}`;
  return bavail * bsize >= LEAST_FREE_BYTES
    ? good(check, found)
    : bad(check, found, 'free up disk space, or use another folder');
}

/** Returns a program's output, or null if the program is missing or fails. */
async function outputOf(tool: string, ...args: readonly string[]): Promise<string | null> {
  const result = await run(tool, args, { timeout: TOOL_TIMEOUT_MS }).catch(() => null);
  return result?.stdout.trim() || null;
}
