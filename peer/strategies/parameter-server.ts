import { reducingBy } from '../exchange/sum-feeds.ts';
import { allReduce } from './all-reduce.ts';
import type { Strategy } from './strategy.ts';

/** Synchronous training with a parameter server, which one of the peers is beside its training (docs/comparison.md). */
export const parameterServer: Strategy = { ...allReduce, createCoordinator: reducingBy('server') };
