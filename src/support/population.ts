import type { Random } from './random.ts';

const SIZE = 12;
/** Average number of genes that mutate in a child. */
const MUTATIONS = 1.5;

interface Individual {
  readonly genes: readonly number[];
  /** Lower is better. */
  readonly cost: number;
}

/**
 * The population of a genetic search. An individual is a list of genes, each an index into one list of options. New
 * individuals come from uniform crossover and mutation.
 */
export class Population {
  readonly #lengths: readonly number[];
  readonly #random: Random;
  readonly #known = new Set<string>();
  /** Sorted from best to worst. */
  #individuals: readonly Individual[] = [];

  /** @param lengths Number of options for each gene. */
  constructor(lengths: readonly number[], random: Random) {
    this.#lengths = lengths;
    this.#random = random;
  }

  add(genes: readonly number[], cost: number): void {
    this.#known.add(String(genes));
    this.#individuals = [...this.#individuals, { genes, cost }].sort((a, b) => a.cost - b.cost).slice(0, SIZE);
  }

  /** Returns whether an individual with these genes has ever been added. */
  has(genes: readonly number[]): boolean {
    return this.#known.has(String(genes));
  }

  child(): readonly number[] {
    const one = this.#parent();
    const other = this.#parent();
    return this.#lengths.map((length, index) => {
      if (this.#random.uniform() < MUTATIONS / this.#lengths.length) return this.#random.below(length);
      return (this.#random.uniform() < 0.5 ? one : other)[index]!;
    });
  }

  /** Tournament selection: returns the genes of the better of two random individuals. */
  #parent(): readonly number[] {
    const draw = () => this.#random.below(this.#individuals.length);
    return this.#individuals[Math.min(draw(), draw())]!.genes;
  }
}
