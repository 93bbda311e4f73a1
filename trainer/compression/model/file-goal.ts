import { configError } from '../../../src/support/errors.ts';

/** A compression goal: either a file size, or an allowed drop in score (a fraction of accuracy, or nats). */
export type FileGoal = { readonly bytes: number } | { readonly loss: number };

const SIZE = /^(\d{1,9}(?:\.\d+)?) ?(|k|M|ki|Mi)B$/i;
const UNITS: Readonly<Record<string, number>> = { '': 1, k: 1e3, m: 1e6, ki: 2 ** 10, mi: 2 ** 20 };
const LOSS = /^(\d{1,2}(?:\.\d+)?) ?(points?|%|nats?)$/i;

/** Parses a goal such as `50 kB`, `0.2 points` or `0.02 nats`. Throws CONFIG_INVALID. */
export function fileGoal(text: string): FileGoal {
  const [, size, prefix] = SIZE.exec(text.trim()) ?? [];
  const bytes = Math.floor(Number(size) * UNITS[prefix?.toLowerCase() ?? '']!);
  if (bytes >= 1) return { bytes };
  const [, number, unit] = LOSS.exec(text.trim()) ?? [];
  const loss = unit?.startsWith('n') ? Number(number) : Number(number) / 100;
  if (loss > 0) return { loss };
  const hint = "use a value such as '50 kB' or '0.2 points'";
  const problem = `'${text}' is neither a file size nor an allowed drop in score`;
  throw configError('compression.goal', problem, hint);
}
