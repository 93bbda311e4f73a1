import type { Strategy } from '../exchange/strategy.ts';
import { allReduce } from './all-reduce.ts';
import { reducingBy } from './collective.ts';

/** Synchronous training with a parameter server, which one of the peers is beside its training (docs/comparison.md). */
export const parameterServer: Strategy = { ...allReduce, createCoordinator: reducingBy('server') };
