export { fingerprints } from '../checkers.ts';
