import { createWriteStream } from 'node:fs';
import { prefixLines } from '../../runner/local/prefix-lines.ts';
import { ProcessGroup, type ProcessGroupInit } from '../../runner/local/process-group.ts';
import type { SupervisedProcess } from '../../runner/local/supervisor.ts';
import type { EndedProcess } from '../../runner/results/workload.ts';
import type { ScriptComponents } from './script-run.ts';

export interface CopyInit extends ProcessGroupInit, Pick<ScriptComponents, 'output' | 'notify'> {
  readonly index: number;
  /** The file in which the copy's output is saved. */
  readonly outputFile: string;
}

/** One copy of a user's command on this machine. Its `exit` is null while it runs. */
export interface Copy extends SupervisedProcess, EndedProcess {
  readonly pid: number;
}

/** Starts a copy, and prints and saves its output. Throws CONFIG_INVALID if the program cannot be started. */
export async function startCopy(init: CopyInit): Promise<Copy> {
  const { index, outputFile, output, notify } = init;
  const group = await ProcessGroup.start(init);
  const saved = createWriteStream(outputFile, { flags: 'a' });
  saved.on('error', ({ code }: NodeJS.ErrnoException) => notify(`warning: cannot write ${outputFile} (${code})`));
  for (const name of ['stdout', 'stderr'] as const) {
    prefixLines(group[name], `[${index}] `, output[name]);
    group[name].on('data', (text) => saved.write(text));
  }
  return {
    index,
    outputFile,
    pid: group.pid,
    get exit() {
      return group.exit;
    },
    exited: group.exited.finally(() => new Promise((flushed) => saved.end(flushed))),
    signal: (signal) => group.signal(signal),
  };
}
