import { formatList, formatSeconds } from '../../src/support/format.ts';
import { goalText } from '../results/summary/logged-values.ts';
import { commandWith } from './command-line.ts';
import type { Comparison, Doubt } from './comparison.ts';
import { type Contrast, contrast, type SpeedUpRange, speedUpOf, speedUpRangeOf } from './contrast.ts';
import { placeholderAdvice } from './lengths.ts';
import { missRemedy } from './remedies.ts';
import { baselineOf, byTime, type Row, rowsOf } from './rows.ts';

/** The answer of a comparison. */
export interface Verdict {
  /** `pays` and `does-not-pay` compare with one machine, and `fastest` and `tie` compare strategies. */
  readonly outcome: 'pays' | 'does-not-pay' | 'fastest' | 'tie' | 'cannot-tell';
  /** The answer in words, with its reasons. */
  readonly verdict: string;
  /** The codes of the reasons for `cannot-tell`, such as `SCHEDULES_DIFFER`. */
  readonly reasons: readonly string[];
  /** The command that would settle a `cannot-tell`. Otherwise null. */
  readonly command: string | null;
}

type Answer = Pick<Verdict, 'outcome' | 'verdict'> | readonly Doubt[];

/** @param args The arguments of the command that has run the comparison. */
export function verdictOf(comparison: Comparison, args: readonly string[]): Verdict {
  const answer = answerOf(comparison);
  if ('outcome' in answer) return { ...answer, reasons: [], command: null };
  const doubts = answer.filter(({ code }, index) => answer.findIndex((each) => each.code === code) === index);
  const flags: Doubt['flags'] = Object.assign({}, ...doubts.map((doubt) => doubt.flags));
  const needsPlaceholder = doubts.some((doubt) => doubt.needsPlaceholder);
  const steps = [
    ...doubts.map(({ advice }) => advice),
    needsPlaceholder && placeholderAdvice(comparison.command ?? [], args),
  ].filter(Boolean);
  const command = commandWith(args, flags, needsPlaceholder);
  const remedy = [...new Set(steps), `${steps.length > 0 ? 'then ' : ''}run: ${command}`].join('; ');
  const reasons = doubts.map(({ reason }) => reason).join('. Also, ');
  return {
    outcome: 'cannot-tell',
    verdict: [
      `Cannot tell: ${reasons}.`,
      ...(doubts.some(({ voidsSpeedUp }) => voidsSpeedUp) ? [] : rangeSentence(comparison)),
      `To settle it, ${remedy}`,
    ].join(' '),
    reasons: doubts.map(({ code }) => code),
    command,
  };
}

export function outcomeOf({ isFaster, doubts }: Contrast): 'pays' | 'does-not-pay' | 'cannot-tell' {
  if (doubts.length > 0) return 'cannot-tell';
  return isFaster ? 'pays' : 'does-not-pay';
}

export function speedUpRangeText({ low, high }: SpeedUpRange): string | null {
  if (high === null) return low > 0 ? `at least ${low.toFixed(2)}` : null;
  return low > 0 ? `${low.toFixed(2)} to ${high.toFixed(2)}` : `at most ${high.toFixed(2)}`;
}

/** States the range of the speed-up of the fastest swarm, or of the fastest strategy over the next. */
function rangeSentence(comparison: Comparison): string[] {
  const rows = byTime(rowsOf(comparison));
  for (const row of rows.filter(({ system }) => !system.isBaseline)) {
    const other = baselineOf(row, rows) ?? rows.find((each) => each !== row && each.replica === row.replica);
    const range = other && speedUpRangeText(speedUpRangeOf(comparison, row, other));
    if (range) return [`As measured, the speed-up of ${row.name} over ${other.name} is ${range}.`];
  }
  return [];
}

function answerOf(comparison: Comparison): Answer {
  const general = comparison.doubts.filter(({ system }) => system === undefined);
  if (general.length > 0) return general;
  const goal = goalText(comparison.target);
  const all = rowsOf(comparison);
  const hasBaseline = new Set(comparison.systems.map(({ isBaseline }) => isBaseline)).size > 1;
  const { replica } = all.find(({ seconds }) => seconds !== null) ?? all[0]!;
  const rows = byTime(all.filter((row) => (hasBaseline ? baselineOf(row, all) : row.replica === replica)));
  const others = rows.filter(({ system }) => !(hasBaseline && system.isBaseline));
  const fastest = rows[0]!;
  if (fastest.seconds?.mean === 0) {
    const reason = `the untrained model already has ${goal}`;
    return [{ code: 'TARGET_TRIVIAL', reason, advice: 'choose a harder target', flags: {} }];
  }
  const unlike = all.find((row) => !rows.includes(row) && (row.seconds !== null || others.length === 0));
  if (unlike !== undefined && (fastest.seconds === null || others.length === 0)) {
    const reason = `${unlike.name} cannot be compared with ${all[0]!.name}, and no other replica in a swarm reaches ${goal}`;
    const advice = 'write a COMMAND that trains that kind of replica on one machine';
    return [{ code: 'REPLICAS_DIFFER', reason, advice, flags: { baseline: 'COMMAND' } }];
  }
  if (fastest.seconds === null) {
    const reason = `no system reaches ${goal} in enough runs to be timed`;
    return [{ code: 'RUN_TOO_SHORT', reason, ...missRemedy(comparison) }];
  }
  return hasBaseline ? againstBaselines(comparison, rows) : amongStrategies(comparison, fastest, rows.slice(1));
}

/** Compares each row with one machine that has the same kind of replica. A kind with which no system reaches the target is only named. */
function againstBaselines(comparison: Comparison, rows: readonly Row[]): Answer {
  const isTimed = ({ replica }: Row) => rows.some((row) => row.replica === replica && row.seconds !== null);
  const contrasts = rows
    .filter((row) => !row.system.isBaseline && isTimed(row))
    .map((row) => ({ row, baseline: baselineOf(row, rows)!, ...contrast(comparison, row, baselineOf(row, rows)!) }));
  const untimed = [...new Set(rows.filter((row) => !isTimed(row)).map(({ replica }) => replica ?? 'dense'))];
  const misses = untimed.map((kind) => `No system reaches the target with this replica: ${kind}.`);
  const paying = contrasts.filter((each) => outcomeOf(each) === 'pays');
  if (paying.length > 0) {
    const fastest = paying.filter((each) => paying.find(({ baseline }) => baseline === each.baseline) === each);
    const gains = fastest.map(({ row, baseline }) => `${timeText(comparison, row)}, ${speedText(row, baseline)}`);
    const rest = contrasts.filter((each) => !paying.includes(each)).map(({ row }) => row.name);
    const exception = rest.length === 0 ? [] : [`There is no clear gain with ${formatList(rest)}.`];
    return { outcome: 'pays', verdict: [`The swarm pays: ${gains.join('; ')}.`, ...exception, ...misses].join(' ') };
  }
  const doubts = contrasts.flatMap((each) => each.doubts);
  if (doubts.length > 0) return doubts;
  const { row, baseline } = contrasts[0]!;
  const best = row.seconds === null ? missText(row) : `${formatSeconds(row.seconds.mean)} with ${row.name}`;
  return {
    outcome: 'does-not-pay',
    verdict: [`The swarm does not pay: ${timeText(comparison, baseline)}, and ${best}.`, ...misses].join(' '),
  };
}

function amongStrategies(comparison: Comparison, fastest: Row, others: readonly Row[]): Answer {
  const time = timeText(comparison, fastest);
  if (others.length === 0) return { outcome: 'fastest', verdict: `No other system was compared: ${time}.` };
  const contrasts = others.map((row) => ({ row, ...contrast(comparison, fastest, row) }));
  // Strategies train on the same samples, so one that misses the target has lost.
  const rivals = contrasts.filter(({ row }) => row.results.some(({ seconds }) => seconds !== null));
  if (rivals.length === 0)
    return { outcome: 'fastest', verdict: `Only ${fastest.name} reaches the target within the limits: ${time}.` };
  const doubts = rivals.flatMap((each) => each.doubts);
  if (doubts.length > 0) return doubts;
  const tied = rivals.filter(({ isFaster }) => !isFaster).map(({ row }) => row.name);
  if (tied.length > 0)
    return { outcome: 'tie', verdict: `It is a tie: ${time}, and about as long with ${formatList(tied)}.` };
  return { outcome: 'fastest', verdict: `${fastest.name} won: ${time}, ${speedText(fastest, rivals[0]!.row)}.` };
}

function timeText({ target }: Comparison, { name, seconds }: Row): string {
  return `${goalText(target)} takes ${formatSeconds(seconds?.mean ?? null)} with ${name}`;
}

function missText({ name, results }: Row): string {
  const misses = results.filter(({ seconds }) => seconds === null).length;
  if (misses === results.length) return 'no swarm reaches the target';
  return `${misses} of ${results.length} seeds miss the target with ${name}`;
}

function speedText(row: Row, other: Row): string {
  const speedUp = speedUpOf(row, other);
  if (speedUp === null) return `which is faster than ${other.name}`;
  return `${speedUp.isLowerBound ? 'more than ' : ''}${speedUp.factor.toFixed(1)} times as fast as ${other.name}`;
}
