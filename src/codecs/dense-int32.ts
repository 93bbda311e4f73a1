export { denseInt32Code, readIntegers } from './dense.ts';
