/** Returns the result of a synchronous action, or null if it throws. For a promise, use `.catch(() => null)`. */
export function tryOrNull<T>(action: () => T): T | null {
  try {
    return action();
  } catch {
    return null;
  }
}
