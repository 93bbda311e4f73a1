import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import * as nodeModule from 'node:module';
import { dirname, join } from 'node:path';
import { Script } from 'node:vm';
import { threadId } from 'node:worker_threads';
import { crc32 } from 'node:zlib';
import { dataCacheFolder } from './cache-folder.ts';

const FOLDER_VARIABLE = 'NODE_COMPILE_CACHE';
/** Delay before the cache is written. By then a process has run all of its startup code. */
const FLUSH_DELAY_MS = 5_000;

interface CommonJsModule {
  exports: unknown;
  _compile(content: string, filename: string): unknown;
}

/** Enables the V8 compile cache for this process and its children, which speeds up later starts. */
export function enableCodeCache(): void {
  const { enableCompileCache } = nodeModule as { enableCompileCache?: (folder: string) => unknown };
  const folder = join(dataCacheFolder(), 'compiled');
  if (enableCompileCache === undefined) {
    cacheCommonJs(join(folder, `${process.version}-${process.arch}`));
  } else if (!(FOLDER_VARIABLE in process.env)) {
    enableCompileCache(folder);
    process.env[FOLDER_VARIABLE] = folder;
  }
}

/**
 * Caches compiled CommonJS modules on Node 20, which has no built-in compile cache. The `v8-compile-cache` package does
 * the same, but breaks `import()`.
 */
function cacheCommonJs(folder: string): void {
  const compiled = new Map<string, Script>();
  const { prototype } = nodeModule.Module as unknown as { readonly prototype: CommonJsModule };
  const { _compile: compile } = prototype;
  prototype._compile = function (content: string, filename: string): unknown {
    // Cached code cannot use dynamic imports, and a shebang is a syntax error inside the module wrapper.
    if (content.includes('import(') || content.startsWith('#!')) return compile.call(this, content, filename);
    const file = join(folder, `${crc32(content).toString(16)}-${content.length}`);
    const cachedData = readCache(file);
    const script = new Script(nodeModule.Module.wrap(content), { filename, ...(cachedData && { cachedData }) });
    if (script.cachedDataRejected !== false) compiled.set(file, script);
    const run = script.runInThisContext() as (this: unknown, ...surroundings: unknown[]) => unknown;
    return run.call(this.exports, this.exports, nodeModule.createRequire(filename), this, filename, dirname(filename));
  };
  const keep = () => {
    try {
      mkdirSync(folder, { recursive: true });
      for (const [file, script] of compiled) writeCache(file, script.createCachedData());
    } catch {
      // Ignore write errors. The only cost is a slower next start.
    }
    compiled.clear();
  };
  setTimeout(keep, FLUSH_DELAY_MS).unref();
  process.once('exit', keep);
}

/** Writes a cache file atomically. A checksum is appended, because V8 would execute corrupted code. */
function writeCache(file: string, code: Buffer): void {
  const own = `${file}.${process.pid}.${threadId}`;
  const sum = Buffer.alloc(4);
  sum.writeUInt32LE(crc32(code));
  writeFileSync(own, Buffer.concat([code, sum]));
  renameSync(own, file);
}

/** Reads a cache file. Returns null if it is missing or corrupted. */
function readCache(file: string): Buffer | null {
  try {
    const kept = readFileSync(file);
    const code = kept.subarray(0, -4);
    return crc32(code) === kept.readUInt32LE(code.length) ? code : null;
  } catch {
    return null;
  }
}
