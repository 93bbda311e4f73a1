/** Whether `MURMUR_LOG_LEVEL` hides messages of this level. Its values are those of Python's `logging`. */
export function isLogLevelHidden(level: 'info' | 'warning'): boolean {
  const hiddenAt = level === 'info' ? ['warning', 'error', 'critical'] : ['error', 'critical'];
  return hiddenAt.includes(process.env['MURMUR_LOG_LEVEL']?.trim().toLowerCase() ?? '');
}
