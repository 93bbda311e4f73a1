export { denseFp32Code } from './dense.ts';
