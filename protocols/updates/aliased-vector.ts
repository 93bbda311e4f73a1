import type { OriginKey } from '../../src/sum/origin.ts';
import { invalidMessage } from '../../src/support/errors.ts';
import { MAX_NAMES_REQUESTED } from './constants.ts';
import { type Alias, aliasOf, type ShortVector } from './short-vector.ts';

/** An entry in a receiver's version vector: its index, which identifies the origin on the stream, and its count. */
interface VectorEntry {
  readonly number: number;
  readonly count: number;
}

/** The source's view of a receiver's version vector. Aliases are resolved as the source encounters each origin. */
export class AliasedVector {
  readonly #salt: number;
  readonly #unresolved: Map<Alias, VectorEntry>;
  /** Number of origin names requested from the receiver and not yet received. */
  #awaited = 0;

  constructor(vector: ShortVector, salt: number) {
    this.#salt = salt;
    this.#unresolved = new Map(vector.map(([alias, count], number) => [alias, { number, count }]));
  }

  /** Resolves an origin's alias and returns its entry. Returns null if there is none, or if already resolved. */
  recognize(origin: OriginKey): VectorEntry | null {
    if (this.#unresolved.size === 0) return null;
    const alias = aliasOf(origin, this.#salt);
    const entry = this.#unresolved.get(alias);
    this.#unresolved.delete(alias);
    return entry ?? null;
  }

  /**
   * Returns the indices of the unresolved entries, lowest counts first, so that their names can be requested from the
   * receiver.
   */
  requestNames(): number[] {
    const numbers = [...this.#unresolved.values()].slice(0, MAX_NAMES_REQUESTED).map(({ number }) => number);
    this.#awaited = numbers.length;
    return numbers;
  }

  /** Returns the receiver's counts for the origins it named. Throws MESSAGE_INVALID if it named more than requested. */
  receiveNames(origins: readonly OriginKey[]): (readonly [OriginKey, number])[] {
    this.#awaited -= origins.length;
    if (this.#awaited < 0)
      throw invalidMessage('subscription', 'names', 'received more origin names than were requested');
    return origins.flatMap((origin) => {
      const entry = this.#unresolved.get(aliasOf(origin, this.#salt));
      return entry === undefined ? [] : [[origin, entry.count] as const];
    });
  }
}
