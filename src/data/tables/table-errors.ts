export { unreadable } from '../read-file.ts';
