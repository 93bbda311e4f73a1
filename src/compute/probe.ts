import { fork } from 'node:child_process';
import { createRequire } from 'node:module';
import { extname } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { Topology } from '../models/model-spec.ts';
import type { Trial } from './backend-selection.ts';
import type { BackendName } from './compute.ts';

/** A driver may need to compile kernels for a new GPU. One that takes longer than this counts as hung. */
export const PROBE_TIMEOUT_MS = 120_000;
/** How much of the child's standard error is kept to explain a crash. */
const KEPT_STDERR_CHARACTERS = 4096;

export interface ProbeRequest {
  readonly backend: BackendName;
  readonly topology: Topology;
  readonly tensorflowFolder: string | null;
}

/** Tries a backend in a child process, so that a library that crashes or hangs cannot take this process with it. */
export function probeBackend(request: ProbeRequest, timeoutMs = PROBE_TIMEOUT_MS): Promise<Trial> {
  const extension = extname(import.meta.url);
  const loader = () => ['--import', pathToFileURL(createRequire(import.meta.url).resolve('tsx')).href];
  const child = fork(fileURLToPath(new URL(`./probe-process${extension}`, import.meta.url)), {
    execArgv: extension === '.ts' ? loader() : [],
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  });
  let stderr = '';
  child.stderr!.setEncoding('utf8').on('data', (text: string) => {
    stderr = (stderr + text).slice(-KEPT_STDERR_CHARACTERS);
  });
  return new Promise((resolve) => {
    const settle = (trial: Trial) => {
      clearTimeout(timer);
      child.kill('SIGKILL');
      resolve(trial);
    };
    const fail = (problem: string) => settle({ outcome: 'failed', problem });
    const timer = setTimeout(() => fail(`no result within ${timeoutMs / 1000} s`), timeoutMs);
    child.once('message', (trial) => settle(trial as Trial));
    child.on('error', (error) => fail(error.message));
    child.once('close', (status, signal) => {
      const ending = signal === null ? `it exited with status ${status}` : `it crashed with ${signal}`;
      // The last line that is not part of a stack trace.
      const cause = stderr
        .split('\n')
        .findLast((line) => /^[A-Za-z]|^\d{4}-/.test(line) && !line.startsWith('Node.js v'));
      fail(cause === undefined ? ending : `${ending}: ${cause.trim()}`);
    });
    child.send(request);
  });
}
