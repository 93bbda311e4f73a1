export { allReduce } from './synchronous.ts';
