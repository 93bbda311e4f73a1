export { once } from '../checkers.ts';
