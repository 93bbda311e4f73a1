import { formatList, formatSeconds } from '../../src/support/format.ts';
import { goalText } from '../summary/logged-values.ts';
import { commandWith } from './command-line.ts';
import type { Comparison, Doubt } from './comparison.ts';
import { contrast, speedUpOf } from './contrast.ts';
import { lengthsAdvice, longerLengths } from './lengths.ts';
import { type Row, rowsOf } from './rows.ts';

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
  const steps = [...doubts.map(({ advice }) => advice), lengthsAdvice(comparison, flags, args)].filter(Boolean);
  const command = commandWith(args, flags);
  const remedy = [...new Set(steps), `${steps.length > 0 ? 'then ' : ''}run: ${command}`].join('; ');
  return {
    outcome: 'cannot-tell',
    verdict: `Cannot tell: ${doubts.map(({ reason }) => reason).join('. Also, ')}. To settle it, ${remedy}`,
    reasons: doubts.map(({ code }) => code),
    command,
  };
}

function answerOf(comparison: Comparison): Answer {
  const general = comparison.doubts.filter(({ system }) => system === undefined);
  if (general.length > 0) return general;
  const goal = goalText(comparison.target);
  const all = rowsOf(comparison);
  const baseline = comparison.systems.length > 1 ? all.find(({ system }) => system.isBaseline) : undefined;
  const { replica } = baseline ?? all.find(({ seconds }) => seconds !== null) ?? all[0]!;
  const secondsOf = ({ seconds }: Row) => seconds?.mean ?? Number.MAX_VALUE;
  const rows = all.filter((row) => row.replica === replica).sort((a, b) => secondsOf(a) - secondsOf(b));
  const others = rows.filter((row) => row !== baseline);
  const fastest = rows[0]!;
  if (fastest.seconds?.mean === 0)
    return [
      {
        code: 'TARGET_TRIVIAL',
        reason: `the untrained model already has ${goal}`,
        advice: 'choose a harder target',
        flags: {},
      },
    ];
  const unlike = all.find((row) => row.replica !== replica && (row.seconds !== null || others.length === 0));
  if (unlike !== undefined && (fastest.seconds === null || others.length === 0)) {
    const reason = `${unlike.name} cannot be compared with ${(baseline ?? fastest).name}, and no other replica in a swarm reaches ${goal}`;
    return [
      {
        code: 'REPLICAS_DIFFER',
        reason,
        advice: 'write a COMMAND that trains that kind of replica on one machine',
        flags: { baseline: 'COMMAND' },
      },
    ];
  }
  if (fastest.seconds === null)
    return [
      {
        code: 'RUN_TOO_SHORT',
        reason: `no system reaches ${goal} in enough runs to be timed`,
        flags: longerLengths(comparison),
      },
    ];
  return baseline ? againstBaseline(comparison, others, baseline) : amongStrategies(comparison, fastest, rows.slice(1));
}

function againstBaseline(comparison: Comparison, swarms: readonly Row[], baseline: Row): Answer {
  const contrasts = swarms.map((row) => ({ row, ...contrast(comparison, row, baseline) }));
  const paying = contrasts.filter(({ isFaster, doubts }) => isFaster && doubts.length === 0).map(({ row }) => row);
  if (paying.length > 0) {
    const rest = swarms.filter((row) => !paying.includes(row)).map(({ name }) => name);
    const exception = rest.length === 0 ? '' : ` There is no clear gain with ${formatList(rest)}.`;
    return {
      outcome: 'pays',
      verdict: `The swarm pays: ${timeText(comparison, paying[0]!)}, ${speedText(paying[0]!, baseline)}.${exception}`,
    };
  }
  const doubts = contrasts.flatMap((each) => each.doubts);
  if (doubts.length > 0) return doubts;
  const { name, seconds } = swarms[0]!;
  const best = seconds === null ? 'no swarm gets there' : `${formatSeconds(seconds.mean)} with ${name}`;
  return {
    outcome: 'does-not-pay',
    verdict: `The swarm does not pay: ${timeText(comparison, baseline)}, and ${best}.`,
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

function speedText(row: Row, other: Row): string {
  const speedUp = speedUpOf(row, other);
  if (speedUp === null) return `which is faster than ${other.name}`;
  return `${speedUp.isLowerBound ? 'more than ' : ''}${speedUp.factor.toFixed(1)} times as fast as ${other.name}`;
}
