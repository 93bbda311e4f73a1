import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import * as z from 'zod';
import { MurmurError } from '../../../src/support/errors.ts';
import type { Clock } from '../../../src/system/clock.ts';
import type { Manifest } from '../../manifest.ts';
import type { PeerPlace } from '../../run/local-swarm.ts';
import type { Measures } from '../compared-run.ts';
import type { SentBy } from '../peer-hosts.ts';
import { writeJob } from './job.ts';
import { requirePackages, startTraining } from './python.ts';

/** The external training systems that can be compared, and the Python packages that each needs. */
export const externals = {
  ddp: ['torch'],
  'ddp-fp16': ['torch'],
  powersgd: ['torch', 'numpy'],
  hivemind: ['torch', 'hivemind'],
} as const;
export type ExternalName = keyof typeof externals;

/** Throws CONFIG_INVALID if a required Python package is missing. */
export function requireExternals(names: readonly ExternalName[]): void {
  if (names.length > 0) requirePackages([...new Set(names.flatMap((name) => externals[name]))]);
}

const line = z.discriminatedUnion('type', [
  z.object({ type: z.literal('begun'), atMs: z.number() }),
  z.object({ type: z.literal('score'), atMs: z.number(), samples: z.number(), score: z.number() }),
]);
type Score = Extract<z.output<typeof line>, { type: 'score' }>;

/** How long the processes may take to start and connect. Importing PyTorch alone can take ten seconds. */
const STARTUP_TIMEOUT_MS = 300_000;

export interface ExternalInit {
  readonly system: ExternalName;
  readonly manifest: Manifest;
  /** The folder for temporary input files, which are deleted afterward. */
  readonly folder: string;
  /** The host of each process, or null to run all of them locally. */
  readonly places: readonly PeerPlace[] | null;
  /** The byte counter of the network interfaces, or null if bytes are not measured. */
  readonly sentBy: SentBy | null;
}

/**
 * Trains a manifest's model with an external system, until the target or a limit is reached. As for peers, `seconds`
 * includes `loadingSeconds`. Returns null if interrupted. Throws CONFIG_INVALID or PEER_FAILED.
 */
export async function externalRun(
  { clock, interrupt }: { readonly clock: Clock; readonly interrupt: AbortSignal },
  { system, manifest, folder, places, sentBy }: ExternalInit,
): Promise<Measures | null> {
  const { peers, target, limits } = manifest;
  const isReached = ({ score }: { readonly score: number }) => target.value !== null && score >= target.value;
  const job = await mkdtemp(join(folder, 'job-'));
  const addresses = Array.from({ length: peers }, (_, peer) => places?.[peer]?.address ?? '127.0.0.1');
  /** When all processes had started and connected. */
  let begunMs = Number.POSITIVE_INFINITY;
  let startedMs = begunMs;
  const late = () => over.abort(failed(system, `the processes did not connect within ${STARTUP_TIMEOUT_MS / 1000} s`));
  let cancelDeadline = clock.after(STARTUP_TIMEOUT_MS, late);
  const scores: Score[] = [];
  /** Aborted with null on success, or with the error on failure. */
  const over = new AbortController();
  const end = () => over.abort(null);
  const onLine = (text: string) => {
    const { data } = line.safeParse(jsonOf(text));
    if (data?.type === 'begun') {
      begunMs = data.atMs;
      cancelDeadline();
      cancelDeadline = clock.after(1000 * limits.seconds, end);
    } else if (data?.type === 'score') {
      scores.push(data);
      if (isReached(data)) end();
    }
  };
  const started: ReturnType<typeof startTraining>[] = [];
  try {
    await writeJob(job, manifest, { system, addresses });
    const script = fileURLToPath(new URL('./train.py', import.meta.url));
    startedMs = clock.nowMs();
    for (let rank = 0; rank < peers; rank++) {
      const training = startTraining([script, job, `${rank}`], places?.[rank] ?? null, onLine);
      started.push(training);
      training.ended.then((problem) => {
        if (problem !== null) over.abort(failed(system, problem));
        // Rank 0 reports the scores, so the run is over when it exits.
        else if (rank === 0) end();
      });
    }
    interrupt.addEventListener('abort', end, { once: true });
    if (!interrupt.aborted && !over.signal.aborted) await once(over.signal, 'abort');
  } finally {
    cancelDeadline();
    for (const training of started) training.kill();
    await Promise.all(started.map(({ ended }) => ended));
    await rm(job, { recursive: true, force: true });
  }
  if (interrupt.aborted) return null;
  if (over.signal.reason !== null) throw over.signal.reason;
  const secondsAt = ({ atMs }: Score) => (atMs - begunMs) / 1000;
  const reached = scores.find(isReached);
  const last = scores.at(-1);
  if (last === undefined) throw failed(system, `no score was reported within ${limits.seconds} s`);
  return {
    seconds: reached ? secondsAt(reached) : null,
    loadingSeconds: (begunMs - startedMs) / 1000,
    bytes: reached && sentBy ? sentBy(reached.atMs) : null,
    samples: reached?.samples ?? null,
    denseSamples: reached?.samples ?? null,
    finalScore: last.score,
    samplesPerSecond: (1000 * last.samples) / (last.atMs - begunMs),
    total: { seconds: (last.atMs - begunMs) / 1000, bytes: sentBy?.(last.atMs) ?? null, samples: last.samples },
    replicas: [
      {
        replica: null,
        finalScore: last.score,
        fileBytes: null,
        byTime: scores.map((each) => ({ x: secondsAt(each), y: each.score })),
        byBytes: sentBy ? scores.map(({ atMs, score }) => ({ x: sentBy(atMs), y: score })) : [],
      },
    ],
    warningMessages: [],
  };
}

function failed(system: string, problem: string): MurmurError {
  return new MurmurError({
    code: 'PEER_FAILED',
    peer: system,
    problem,
    hint: 'this failure is in the Python baseline',
  });
}

function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
