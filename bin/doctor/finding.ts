/** The result of one check. The state is `unknown` if the feature is absent or cannot be queried. */
export interface Finding {
  readonly check: string;
  readonly state: 'good' | 'bad' | 'unknown';
  readonly found: string;
  /** The suggested fix, or null if none is needed. */
  readonly hint: string | null;
}

export function good(check: string, found: string): Finding {
  return { check, state: 'good', found, hint: null };
}

export function bad(check: string, found: string, hint: string): Finding {
  return { check, state: 'bad', found, hint };
}

export function unknown(check: string, found: string, hint: string | null = null): Finding {
  return { check, state: 'unknown', found, hint };
}
