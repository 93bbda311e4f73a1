import { randomBytes } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { formatSharedKey, KEY_BYTES } from '../../protocols/transports/libp2p/shared-key.ts';
import { type PythonProcess, startTraining } from '../../runner/compare/external/python.ts';
import { PeerHosts } from '../../runner/compare/peer-hosts.ts';
import { systemClock } from '../../src/support/system-clock.ts';

const SCRIPT = resolve('python/benchmarks/rivals.py');
const PYTHON_PACKAGE = resolve('python/src');
/** The time allowed for loading and evaluation, in addition to the limit on training. */
const GRACE_SECONDS = 300;

/** What all systems have in common. */
export interface Workload {
  readonly peers: number;
  readonly mbits: number;
  /** The batch size of each peer. */
  readonly batch: number;
  /** The length of the learning rate schedule. */
  readonly steps: number;
  /** The limit on training time. */
  readonly seconds: number;
  /** The target accuracy. */
  readonly target: number;
  readonly seed: number;
}

/** A system in one configuration. python/benchmarks/rivals.py interprets the settings. */
export interface Candidate {
  readonly system: string;
  readonly settings: Readonly<Record<string, string | number>>;
}

/** The accuracy of rank 0 at one moment, and the totals of all processes since the first step. */
export interface Score {
  readonly accuracy: number;
  readonly seconds: number;
  readonly samples: number;
  readonly bytes: number;
}

export interface RivalRun {
  readonly parameters: number;
  readonly loadingSeconds: number;
  /** The scores up to the first that reaches the target, followed by the last one. */
  readonly scores: readonly Score[];
}

type Line = { readonly atMs: number } & (
  | { readonly type: 'begun'; readonly parameters: number }
  | { readonly type: 'score'; readonly accuracy: number }
  | { readonly type: 'step' | 'done' }
);

/**
 * Trains with one process per network namespace. Throws if a process fails.
 *
 * @param paths the folder with CIFAR-10's binary batches, and the file for Murmuration's events
 */
export async function rivalRun(
  workload: Workload,
  candidate: Candidate,
  paths: { readonly data: string; readonly events: string },
): Promise<RivalRun> {
  const { peers, mbits, batch, seconds } = workload;
  const hosts = await PeerHosts.start(peers, { name: `${mbits}mbit`, mbits });
  const scratch = await mkdtemp(join(tmpdir(), 'murmur-rivals-'));
  const jobFile = join(scratch, 'job.json');
  const addresses = hosts.places.map(({ address }) => address);
  await writeFile(jobFile, JSON.stringify({ ...workload, ...candidate, addresses, scratch, data: paths.data }));
  const variables = {
    PYTHONPATH: PYTHON_PACKAGE,
    // The processes are killed, and would leave their temporary files behind.
    TMPDIR: scratch,
    MURMUR_KEY: formatSharedKey(randomBytes(KEY_BYTES)),
    MURMUR_EVENTS: paths.events,
  };
  const { sentBy, end } = await hosts.count(systemClock);
  const startedMs = systemClock.nowMs();
  const lines: Line[] = [];
  const processes: PythonProcess[] = [];
  let cancelDeadline = () => {};
  try {
    await new Promise<void>((resolve, reject) => {
      const fail = (problem: string | null) => reject(new Error(`${candidate.system} failed: ${problem}`));
      cancelDeadline = systemClock.after(1000 * (seconds + GRACE_SECONDS), () => fail('it timed out'));
      const onLine = (text: string) => {
        if (!text.startsWith('{"type"')) return;
        lines.push(JSON.parse(text));
        if (lines.at(-1)!.type === 'done') resolve();
      };
      for (const [rank, place] of hosts.places.entries()) {
        processes.push(startTraining([SCRIPT, jobFile, `${rank}`], place, onLine, variables));
        processes[rank]!.ended.then(fail);
      }
    });
  } finally {
    cancelDeadline();
    for (const each of processes) each.kill();
    await end();
    await hosts.close();
    await rm(scratch, { recursive: true, force: true });
  }
  const begun = lines.find((line) => line.type === 'begun')!;
  const steps = lines.filter(({ type }) => type === 'step');
  const scores = lines
    .filter((line) => line.type === 'score')
    .map(({ atMs, accuracy }) => ({
      accuracy,
      seconds: (atMs - begun.atMs) / 1000,
      samples: batch * steps.filter((step) => step.atMs <= atMs).length,
      bytes: sentBy(atMs) - sentBy(begun.atMs),
    }));
  return { parameters: begun.parameters, loadingSeconds: (begun.atMs - startedMs) / 1000, scores };
}
