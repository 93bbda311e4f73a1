/** Thumbnail caches, trash, snapshots and indexes of operating systems, NAS devices, archivers and tools. */
const SYSTEM_NAMES = new Set([
  '__macosx',
  '__pycache__',
  '@eadir',
  '@tmp',
  '@__thumb',
  '@recycle',
  '@recently-snapshot',
  '@transcode',
  '#recycle',
  '#snapshot',
  '$recycle.bin',
  'system volume information',
  'lost+found',
  'thumbs.db',
  'ehthumbs.db',
  'desktop.ini',
  'icon\r',
]);

/** Whether a file or folder is hidden or was created by the system, and so is never part of a data set. */
export function isSystemName(name: string): boolean {
  return name.startsWith('.') || SYSTEM_NAMES.has(name.toLowerCase());
}
