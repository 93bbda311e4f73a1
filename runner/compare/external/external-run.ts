import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import type { Manifest } from '../../../src/manifest.ts';
import type { Clock } from '../../../src/support/clock.ts';
import { MurmurError } from '../../../src/support/errors.ts';
import { freePort } from '../../local/free-port.ts';
import type { PeerPlace } from '../../local/swarm.ts';
import type { Measures } from '../compared-run.ts';
import type { SentBy } from '../peer-hosts.ts';
import { writeJob } from './job.ts';
import { requirePackages, startTraining } from './python.ts';

/** Systems of others that train in the place of peers, and the Python packages that each needs. */
export const externals = {
  ddp: ['torch'],
  'ddp-fp16': ['torch'],
  powersgd: ['torch', 'numpy'],
  hivemind: ['torch', 'hivemind'],
} as const;
export type ExternalName = keyof typeof externals;

/** Throws CONFIG_INVALID where Python lacks what one of them needs. */
export function requireExternals(names: readonly ExternalName[]): void {
  if (names.length > 0) requirePackages([...new Set(names.flatMap((name) => externals[name]))]);
}

const line = z.discriminatedUnion('type', [
  z.object({ type: z.literal('begun'), atMs: z.number() }),
  z.object({ type: z.literal('score'), atMs: z.number(), samples: z.number(), score: z.number() }),
]);
type Score = Extract<z.output<typeof line>, { type: 'score' }>;

/** How long its processes may take to load and meet: PyTorch alone takes some ten seconds on a busy machine. */
const MEET_MS = 300_000;

export interface ExternalInit {
  readonly system: ExternalName;
  readonly manifest: Manifest;
  /** For what the processes read; nothing stays there. */
  readonly folder: string;
  /** Where each runs; null: all on this host. */
  readonly places: readonly PeerPlace[] | null;
  /** Null where nobody counts. */
  readonly sentBy: SentBy | null;
}

/**
 * Trains what peers would, until the target or the run's limits. The time begins before any process, as that of peers does. Null where it
 * was interrupted. Throws CONFIG_INVALID, PEER_FAILED.
 */
export async function externalRun(
  { clock, interrupt }: { readonly clock: Clock; readonly interrupt: AbortSignal },
  { system, manifest, folder, places, sentBy }: ExternalInit,
): Promise<Measures | null> {
  const { peers, target, limits } = manifest;
  const job = await mkdtemp(join(folder, 'job-'));
  const addresses = Array.from({ length: peers }, (_, peer) => places?.[peer]?.address ?? '127.0.0.1');
  /** When all processes had loaded and met. */
  let begunMs = Number.POSITIVE_INFINITY;
  let startedMs = begunMs;
  const late = () => over.abort(failed(system, `its processes had not met after ${MEET_MS / 1000} s`));
  let cancelDeadline = clock.after(MEET_MS, late);
  const scores: Score[] = [];
  /** With the reason where it failed. */
  const over = new AbortController();
  const end = () => over.abort(null);
  const hear = (text: string) => {
    const { data } = line.safeParse(jsonOf(text));
    if (data?.type === 'begun') {
      begunMs = data.atMs;
      cancelDeadline();
      cancelDeadline = clock.after(1000 * limits.seconds, end);
    } else if (data?.type === 'score') {
      scores.push(data);
      if (data.score >= target.value) end();
    }
  };
  const started: ReturnType<typeof startTraining>[] = [];
  try {
    await writeJob(job, manifest, { system, addresses, port: await freePort() });
    startedMs = clock.nowMs();
    for (let rank = 0; rank < peers; rank++) {
      const training = startTraining([job, `${rank}`], places?.[rank] ?? null, hear);
      started.push(training);
      training.ended.then((problem) => {
        if (problem !== null) over.abort(failed(system, problem));
        // The first one tells the scores.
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
  const secondsAt = ({ atMs }: Score) => (atMs - startedMs) / 1000;
  const reached = scores.find(({ score }) => score >= target.value);
  const last = scores.at(-1);
  if (last === undefined) throw failed(system, `it told no score in ${limits.seconds} s`);
  return {
    seconds: reached ? secondsAt(reached) : null,
    loadingSeconds: (begunMs - startedMs) / 1000,
    bytes: reached && sentBy ? sentBy(reached.atMs) : null,
    samples: reached?.samples ?? null,
    finalScore: last.score,
    samplesPerSecond: (1000 * last.samples) / (last.atMs - begunMs),
    byTime: scores.map((each) => ({ x: secondsAt(each), y: each.score })),
    byBytes: sentBy ? scores.map(({ atMs, score }) => ({ x: sentBy(atMs), y: score })) : [],
  };
}

function failed(system: string, problem: string): MurmurError {
  return new MurmurError({ code: 'PEER_FAILED', peer: system, problem, hint: 'the message is that of Python' });
}

function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
