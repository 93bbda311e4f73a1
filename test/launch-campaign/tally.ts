import type { RunSummary } from '../../runner/results/summary/summary.ts';
import type { DrawnLaunch, Fault } from './draw-launch.ts';
import { TRAINER_SAMPLES } from './workloads.ts';

/** A peer reports its counts once a second, so those of a killed process may lag by this much. */
const REPORT_LAG_MS = 1_200;
/** How far apart the script and its peer may see one moment. */
const JITTER_MS = 300;
/** What a peer may send in the moment before `joinSwarm` returns. Its handshakes are three times as large. */
const JITTER_BYTES = 2_000;

/** A line that a script has written outside its host. */
interface Entry {
  readonly kind: 'joined' | 'step' | 'last step' | 'alive' | 'finishing';
  readonly shard: number;
  readonly pid: number;
  readonly atMs: number;
  /** The TCP payload that its host has sent, according to the kernel. */
  readonly bytes: number;
}

interface Count {
  readonly seconds: number;
  readonly samples: number;
  readonly bytes: number;
}

/** Compares the summary of a complete run with what its scripts have counted themselves, and returns the differences. */
export function falseFigures(
  summary: RunSummary,
  tally: string,
  { workload, faults, laterHosts }: DrawnLaunch,
): string[] {
  const losses = faults.filter(({ kind }) => ['power cut', 'full disk', 'host dies'].includes(kind));
  if (summary.lacksEarlierLogs) return losses.length > 0 ? [] : ['false figure: the time is unknown'];
  if (workload === 'trainer')
    return losses.length > 0
      ? []
      : outside('samples', summary.trainingSamples, 0.9 * TRAINER_SAMPLES, 3 * TRAINER_SAMPLES);
  const entries: Entry[] = tally
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line));
  const pids = new Set(entries.map(({ pid }) => pid));
  const processes = [...pids].map((pid) => entries.filter((entry) => entry.pid === pid));
  // A power cut takes the last tenth of a journal, a full disk what was written meanwhile, and a dead host all that was not mirrored.
  const runMs = entries.at(-1)!.atMs - entries[0]!.atMs;
  const lostBy = ({ kind, durationMs }: Fault) =>
    kind === 'full disk' ? durationMs : kind === 'power cut' ? 0.1 * runMs : runMs;
  const lostMs = losses.reduce((ms, fault) => ms + lostBy(fault), 0);
  const endsMs = entries.filter(({ kind }) => kind === 'last step');
  // The target is met once both shards have taken a last step. A restarted one may have to take it again.
  const earliestMs = Math.max(...[0, 1].map((shard) => endsMs.find((entry) => entry.shard === shard)!.atMs));
  const steps = processes.map((own) => own.filter(({ kind }) => kind !== 'alive' && kind !== 'finishing'));
  const lagOf = (own: readonly Entry[]) => lostMs + (own.at(-1)!.kind === 'last step' ? 0 : REPORT_LAG_MS);
  const surelyLogged = steps.map((own) => own.filter(({ atMs }) => atMs <= own.at(-1)!.atMs - lagOf(own)));
  const least = countUntil(surelyLogged, earliestMs - JITTER_MS);
  const leastBytes = countUntil(surelyLogged, earliestMs - REPORT_LAG_MS).bytes;
  const training = processes.map((own) => own.filter(({ kind }) => kind !== 'finishing'));
  const latestMs = endsMs.at(-1)!.atMs + JITTER_MS;
  // A peer that has taken its last step goes on sending.
  const most = { ...countUntil(training, latestMs), bytes: countUntil(processes, latestMs).bytes };
  const jitter = (processes.length * JITTER_MS) / 1000;
  const { timeToTargetSeconds, bytes } = summary;
  const isExcused = (figure: number | null) => figure === null && losses.length > 0;
  // The kernel cannot tell the peers of one host apart.
  const hasBytes = laterHosts?.length !== 1 && !isExcused(bytes.sentToTarget);
  return [
    ...(isExcused(timeToTargetSeconds)
      ? []
      : outside('seconds', timeToTargetSeconds, least.seconds - jitter, most.seconds + jitter)),
    // A script may be stopped after a step and before it has noted that step.
    ...outside('samples', summary.samplesToTarget, least.samples, most.samples + processes.length - endsMs.length),
    ...(hasBytes ? outside('bytes', bytes.sentToTarget, leastBytes, most.bytes + processes.length * JITTER_BYTES) : []),
  ];
}

function countUntil(processes: readonly (readonly Entry[])[], untilMs: number): Count {
  const spans = processes
    .map((own) => own.filter(({ atMs }) => atMs <= untilMs))
    .filter((own) => own.length > 0)
    .sort((one, other) => one[0]!.atMs - other[0]!.atMs);
  let [ms, toMs, bytes] = [0, 0, 0];
  for (const own of spans) {
    const [first, last] = [own[0]!, own.at(-1)!];
    ms += Math.max(0, last.atMs - Math.max(toMs, first.atMs));
    toMs = Math.max(toMs, last.atMs);
    bytes += last.bytes - first.bytes;
  }
  return { seconds: ms / 1000, samples: spans.flat().filter(({ kind }) => kind.endsWith('step')).length, bytes };
}

function outside(name: string, reported: number | null, least: number, most: number): string[] {
  if (reported !== null && reported >= least && reported <= most) return [];
  return [`false figure: ${reported} ${name} are reported, but between ${least} and ${most} were counted`];
}
