/** One candidate compression of a tensor. */
export interface Choice {
  readonly bytes: number;
  /** The drop in score if only this tensor is compressed. It can be in any unit and is never negative. */
  readonly loss: number;
}

/** Losses are rounded up to multiples of `allowed / PARTS`, which overestimates each by at most 0.1% of the budget. */
const PARTS = 1000;

/**
 * Returns the index of one choice per tensor, minimizing the total bytes while the losses sum to at most `allowed`.
 * This knapsack problem is solved by dynamic programming, as in DeepSZ (Jin et al., HPDC 2019). The first choice of
 * each tensor must have zero loss.
 */
export function allocate(tensors: readonly (readonly Choice[])[], allowed: number): readonly number[] {
  // The minimum total size of the tensors processed so far, for each loss budget.
  let minBytes = new Float64Array(PARTS + 1);
  const chosen = tensors.map((choices) => {
    const before = minBytes;
    const places = new Uint16Array(PARTS + 1);
    minBytes = new Float64Array(PARTS + 1).fill(Number.POSITIVE_INFINITY);
    for (const [place, { bytes, loss }] of choices.entries()) {
      const parts = partsOf(loss, allowed);
      for (let total = parts; total <= PARTS; total++) {
        if (before[total - parts]! + bytes >= minBytes[total]!) continue;
        minBytes[total] = before[total - parts]! + bytes;
        places[total] = place;
      }
    }
    return places;
  });
  let left = PARTS;
  const allocation = tensors.map(() => 0);
  for (let index = tensors.length - 1; index >= 0; index--) {
    const place = chosen[index]![left]!;
    allocation[index] = place;
    left -= partsOf(tensors[index]![place]!.loss, allowed);
  }
  return allocation;
}

/** Converts a loss to budget units. The result exceeds `PARTS` if the loss exceeds `allowed`. */
function partsOf(loss: number, allowed: number): number {
  return loss === 0 ? 0 : Math.ceil((PARTS * loss) / allowed);
}
