import { MurmurError } from '../../src/support/errors.ts';

/** The line of every peer, alike in both directions. */
export interface Link {
  /** As it was asked for: `10mbit`. */
  readonly name: string;
  readonly mbits: number;
}

/** As `tc` has them. */
const units = { kbit: 1e-3, mbit: 1, gbit: 1e3 } as const;

/** Parses `10mbit,1gbit`. Throws CONFIG_INVALID. */
export function parseLinks(text: string): Link[] {
  return text.split(',').map((part) => {
    const name = part.trim().toLowerCase();
    const [, rate, unit] = /^(\d{1,6}(?:\.\d{1,3})?)(kbit|mbit|gbit)$/.exec(name) ?? [];
    const mbits = Number(rate) * units[unit as keyof typeof units];
    if (mbits > 0) return { name, mbits };
    const problem = `expected rates such as 10mbit, got ${JSON.stringify(part)}`;
    const hint = 'write for example --links 10mbit,100mbit; the units are kbit, mbit and gbit';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: '--links', problem, hint });
  });
}
