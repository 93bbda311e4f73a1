import { configError } from '../../src/support/errors.ts';

/**
 * Throws CONFIG_INVALID for a blank path, an empty list, or a list with a blank path. A blank path usually comes from an
 * unset variable, and would stand for the working folder.
 */
export function refuseEmptyPath(field: string, given: unknown): void {
  const paths = [given].flat();
  if (paths.length > 0 && !paths.some((path) => typeof path === 'string' && path.trim() === '')) return;
  throw configError(field, 'the path is empty', 'give the path of a file or folder, or "." for the working folder');
}
