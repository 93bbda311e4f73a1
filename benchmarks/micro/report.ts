/** The keys of the benchmark results in the JSON output. */
export const figures = [
  'wasmStockOverOurs',
  'lenet300OverNative',
  'lenet5OverNative',
  'encodeOverMemcpy',
  'decodeOverMemcpy',
  'positionBitsOverEntropy',
  'frameBitsOverEntropy',
  'kernelBytesOverEntropy',
  'goodput64kOverRaw',
  'goodput1kOverRaw',
] as const;

export interface Row {
  /** Null for a row that appears only in the table. */
  readonly figure: (typeof figures)[number] | null;
  readonly what: string;
  /** The ratio to a baseline from the same run, or null if a dependency is not installed. */
  readonly ratio: number | null;
  readonly atLeast?: number;
  readonly atMost?: number;
  /** The raw measurements behind the ratio. */
  readonly measured: string;
}

export function printTable(rows: readonly Row[]): void {
  for (const { figure, what, ratio, measured, atLeast, atMost } of rows) {
    const demand = atLeast !== undefined ? `>= ${atLeast}` : atMost !== undefined ? `<= ${atMost}` : '';
    const cells = [
      what.padEnd(54),
      (ratio?.toFixed(3) ?? '-').padStart(8),
      demand.padEnd(8),
      (figure ?? '').padEnd(24),
    ];
    console.log(`${cells.join('  ')}${measured}`);
  }
}

/** Prints the results as one line of JSON, with null for anything that could not be measured. */
export function printJson(rows: readonly Row[], others: Readonly<Record<string, unknown>>): void {
  const ratioOf = (name: string) => rows.find(({ figure }) => figure === name)?.ratio ?? null;
  console.log(JSON.stringify({ ...Object.fromEntries(figures.map((name) => [name, ratioOf(name)])), ...others }));
}

export function median(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[values.length >> 1]!;
}

/** Estimates the time on a quiet machine, since other load can only add to a measurement. */
export function lowerQuartile(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[values.length >> 2]!;
}

/** Runs the actions alternately for `rounds` rounds, and returns the microseconds that each took per round. */
export function interleaved(actions: readonly (() => void)[], rounds: number, repeats: number): number[][] {
  const micros: number[][] = actions.map(() => []);
  for (let round = -Math.ceil(rounds / 5); round < rounds; round++) {
    for (const [index, action] of actions.entries()) {
      const start = performance.now();
      for (let repeat = 0; repeat < repeats; repeat++) action();
      if (round >= 0) micros[index]!.push((1000 * (performance.now() - start)) / repeats);
    }
  }
  return micros;
}
