import { warningKind } from '../../src/support/warnings.ts';

/** Far more than a run gives, but a log from elsewhere may contain any text. */
const MAX_WARNINGS = 64;
/** Beyond this, only one more message of each code is kept, so that many sites' problems leave room for other codes. */
const MAX_LISTED_PROBLEMS = 48;

/** A warning that a run has given at least once. */
export interface RunWarning {
  readonly code: string;
  /** The first message with that code. */
  readonly message: string;
  /** The numbers of the peers that gave it. Empty if it concerns the run as a whole. */
  readonly peers: readonly number[];
}

/** Collects the warnings of a run, in the order of their first occurrence. */
export class RunWarnings {
  readonly #warnings = new Map<string, Omit<RunWarning, 'peers'> & { readonly peers: Set<number> }>();

  add({ code, message }: Omit<RunWarning, 'peers'>, peer?: number): void {
    const hasRoom = this.#warnings.has(message) || this.#warnings.size < MAX_LISTED_PROBLEMS;
    const key = warningKind(code)?.listsProblems && hasRoom ? message : code;
    if (!this.#warnings.has(key) && this.#warnings.size < MAX_WARNINGS)
      this.#warnings.set(key, { code, message, peers: new Set() });
    if (peer !== undefined) this.#warnings.get(key)?.peers.add(peer);
  }

  list(): RunWarning[] {
    return [...this.#warnings.values()].map((each) => ({ ...each, peers: [...each.peers].sort((a, b) => a - b) }));
  }

  /** Returns the distinct codes, in alphabetical order. */
  codes(): string[] {
    return [...new Set(this.list().map(({ code }) => code))].sort();
  }
}
