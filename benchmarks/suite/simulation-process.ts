import '../../src/system/polyfill.ts';
import type { Cell } from './cells.ts';
import { simulateCell } from './simulate-cell.ts';
import { type Inputs, type SimulatedWorkload, workloads } from './workloads.ts';

/** Simulates the cell in its argument and prints the measurement, so that each core can run a cell. */

const { cell, inputs }: { cell: Cell; inputs: Inputs } = JSON.parse(process.argv[2]!);
const workload = workloads.find(({ name }) => name === cell.workload) as SimulatedWorkload;
console.log(JSON.stringify(await simulateCell(workload, cell, inputs)));
