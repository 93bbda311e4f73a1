/** The values among which a search chooses a parameter. */
export type ParameterRange = NumberRange | { readonly choices: readonly (number | string | boolean)[] };

/** A search starts in the middle between `low` and `high`. It may go beyond them, but not beyond `min` and `max`. */
export interface NumberRange {
  readonly low: number;
  readonly high: number;
  /** Defaults to `log`. */
  readonly scale?: 'log' | 'linear';
  readonly isWhole?: boolean;
  readonly min?: number;
  readonly max?: number;
}
