/**
 * A V8 code cache for CommonJS modules, which is what the build produces. It is saved after a program has done its work,
 * so it also holds the functions that V8 compiles on their first call. Node's own compile cache lacks those, and the
 * `v8-compile-cache` package breaks `import()`.
 */
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createRequire, Module } from 'node:module';
import { dirname, join } from 'node:path';
import { cachedDataVersionTag } from 'node:v8';
import { Script } from 'node:vm';
import { threadId } from 'node:worker_threads';
import { crc32 } from 'node:zlib';
import { dataCacheFolder } from './cache-folder.ts';

/** A process that runs this long saves its cache without waiting for its end. */
const SAVE_DELAY_MS = 5_000;
/** Older files are deleted, because each build and each version of Node has its own. */
const MAX_AGE_MS = 30 * 24 * 3_600_000;
const CHECKSUM_BYTES = 4;

interface CommonJsModule {
  exports: unknown;
  _compile(content: string, filename: string, format?: string): unknown;
}

/** The scripts that were compiled from source, by the name of their cache file. */
const unsaved = new Map<string, { readonly script: Script; readonly versionTag: number }>();

/**
 * Uses the cache for the modules that this thread loads from now on. V8's flags must be set before.
 *
 * @param program Programs run different functions of a module, so each has its own files.
 */
export function enableCodeCache(program: string): void {
  const { prototype } = Module as unknown as { readonly prototype: CommonJsModule };
  const { _compile: compile } = prototype;
  prototype._compile = function (content, filename, format): unknown {
    // Cached code cannot use dynamic imports.
    const script = isBundle(filename) && !content.includes('import(') ? scriptOf(content, filename, program) : null;
    if (script === null) return compile.call(this, content, filename, format);
    const run = script.runInThisContext() as (this: unknown, ...scope: unknown[]) => unknown;
    return run.call(this.exports, this.exports, createRequire(filename), this, filename, dirname(filename));
  };
  setTimeout(saveCodeCache, SAVE_DELAY_MS).unref();
  // A program that has failed may have run little of its code.
  process.once('exit', (status) => status !== 1 && status !== 2 && saveCodeCache());
}

/** Saves what is not cached yet. A worker thread has to call this, because it is terminated without an `exit` event. */
export function saveCodeCache(): void {
  // V8 would reject code that was saved under other flags than those at the start.
  const due = [...unsaved].filter(([, { versionTag }]) => versionTag === cachedDataVersionTag());
  if (due.length === 0) return;
  for (const [name] of due) unsaved.delete(name);
  try {
    mkdirSync(cacheFolder(), { recursive: true, mode: 0o700 });
    for (const [name, { script }] of due) writeCode(name, script.createCachedData());
    removeOldFiles();
  } catch {
    // A cache that cannot be written only costs time at the next start.
  }
}

/** Whether a file is a chunk of the build or of TensorFlow.js. Small modules gain nothing from a cache. */
function isBundle(filename: string): boolean {
  return /\.(cjs|node\.js)$/.test(filename);
}

function scriptOf(content: string, filename: string, program: string): Script | null {
  if (content.startsWith('#!')) return null;
  const versionTag = cachedDataVersionTag();
  const name = [program, process.arch, versionTag, crc32(content), content.length].join('-');
  const cachedData = readCode(name);
  const script = new Script(Module.wrap(content), { filename, ...(cachedData && { cachedData }) });
  if (script.cachedDataRejected !== false) unsaved.set(name, { script, versionTag });
  return script;
}

function cacheFolder(): string {
  return join(dataCacheFolder(), 'compiled');
}

/** Writes a file atomically. A checksum is appended, because V8 would execute corrupted code, or that of another module. */
function writeCode(name: string, code: Buffer): void {
  const file = join(cacheFolder(), name);
  const draft = `${file}.${process.pid}.${threadId}`;
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  checksum.writeUInt32LE(crc32(code, crc32(name)));
  try {
    writeFileSync(draft, Buffer.concat([code, checksum]));
    renameSync(draft, file);
  } finally {
    rmSync(draft, { force: true });
  }
}

/** Returns null if the file is missing or corrupted. */
function readCode(name: string): Buffer | null {
  try {
    const bytes = readFileSync(join(cacheFolder(), name));
    const code = bytes.subarray(0, -CHECKSUM_BYTES);
    return crc32(code, crc32(name)) === bytes.readUInt32LE(code.length) ? code : null;
  } catch {
    return null;
  }
}

function removeOldFiles(): void {
  for (const name of readdirSync(cacheFolder())) {
    const path = join(cacheFolder(), name);
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats !== undefined && Date.now() - stats.mtimeMs > MAX_AGE_MS) rmSync(path, { recursive: true, force: true });
  }
}
