import { configError } from '../../src/support/errors.ts';

/** The speed of every peer's link, in both directions. */
export interface ComparedLink {
  /** The speed as the user wrote it, such as `10mbit`. */
  readonly name: string;
  readonly mbits: number;
}

/** The units that `tc` uses, in Mbit/s. */
const units = { kbit: 1e-3, mbit: 1, gbit: 1e3 } as const;

/** Parses `10mbit,1gbit`. Throws CONFIG_INVALID. */
export function parseLinks(text: string): ComparedLink[] {
  return text.split(',').map((part) => {
    const name = part.trim().toLowerCase();
    const [, rate, unit] = /^(\d{1,6}(?:\.\d{1,3})?)(kbit|mbit|gbit)$/.exec(name) ?? [];
    const mbits = Number(rate) * units[unit as keyof typeof units];
    if (mbits > 0) return { name, mbits };
    const problem = `expected rates such as 10mbit, got ${JSON.stringify(part)}`;
    const hint = 'use a list such as --links 10mbit,100mbit, with the units kbit, mbit or gbit';
    throw configError('--links', problem, hint);
  });
}
