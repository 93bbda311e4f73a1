import { readdir, readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Workload } from './workloads.ts';

/** One run of the suite. */
export interface Cell {
  readonly workload: string;
  readonly seed: number;
  /** A reference, or the link speed of a swarm in Mbit/s. */
  readonly run: 'alone' | 'synchronous' | number;
}

export interface CurvePoint {
  readonly step: number;
  readonly score: number;
}

/** The time and traffic of a swarm. Steps and times are means over the peers. */
export interface SwarmCost {
  readonly parameters: number;
  readonly steps: number;
  /** The time from the first step to the final model. */
  readonly seconds: number;
  readonly computeSeconds: number;
  /** The bytes that all peers sent. */
  readonly bytes: number;
}

export interface Measurement {
  readonly score: number;
  /** The scores of a synchronous run, ending with the final one. */
  readonly curve?: readonly CurvePoint[];
  readonly cost?: SwarmCost;
}

export type CellResult = Cell & Measurement;

/** Returns the cells that a workload needs for these seeds and links. */
export function cellsOf({ name, synchronousOf }: Workload, seeds: readonly number[], links: readonly number[]): Cell[] {
  return seeds.flatMap((seed): Cell[] => [
    { workload: synchronousOf ?? name, seed, run: 'synchronous' },
    ...links.map((run) => ({ workload: name, seed, run })),
    { workload: name, seed, run: 'alone' },
  ]);
}

export function cellName({ workload, seed, run }: Cell): string {
  return `${workload}-seed${seed}-${typeof run === 'number' ? `swarm-${run}mbit` : run}`;
}

export function findResult(results: readonly CellResult[], cell: Cell): CellResult | undefined {
  return results.find((result) => cellName(result) === cellName(cell));
}

export async function readResults(folder: string): Promise<CellResult[]> {
  const files = (await readdir(folder)).filter((file) => file.endsWith('.json'));
  return Promise.all(files.map(async (file) => JSON.parse(await readFile(join(folder, file), 'utf8'))));
}

export async function saveResult(folder: string, result: CellResult): Promise<void> {
  const path = join(folder, cellName(result));
  await writeFile(`${path}.partial`, `${JSON.stringify(result)}\n`);
  await rename(`${path}.partial`, `${path}.json`);
}
