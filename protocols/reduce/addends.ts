export type { Sum } from './sums.ts';
