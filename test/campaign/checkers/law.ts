export { law } from '../checkers.ts';
