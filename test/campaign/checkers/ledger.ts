export { ledger } from '../checkers.ts';
