export { JsonLines } from './peer-lines.ts';
