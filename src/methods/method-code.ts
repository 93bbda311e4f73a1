/** Evaluates the bundle with a scenario's own methods. */
import { Console } from 'node:console';
import { createHash } from 'node:crypto';
import { createRequire, SourceMap } from 'node:module';
import { compileFunction } from 'node:vm';
import { topK } from '../codecs/top-k.ts';
import { configError } from '../support/errors.ts';
import { checkedMethod, type SourceLines } from './checked-method.ts';
import { plainName } from './defined-methods.ts';
import { METHOD_FIELDS, type MethodDefinitions, type MethodKind } from './definitions.ts';

/** The code of a run's own methods. */
export interface MethodCode {
  /** See `codeChecksum`. */
  readonly sha256: string;
  /** A CommonJS bundle with an inline source map. It comes only from a local file, and is never serialized. */
  readonly source?: string | undefined;
}

/** The free variable through which a bundle reaches this package. */
export const RUNTIME_VARIABLE = '__murmuration';
/** The fix for a module that cannot be bundled or evaluated on its own. */
export const OWN_MODULE_HINT = 'move the methods into a module of their own, and import them from there';

const SOURCE_MAP = '//# sourceMappingURL=data:application/json;base64,';
const BUNDLE_NAME = 'murmuration-methods.js';
const BUNDLE_FRAME = /murmuration-methods\.js:(\d+):(\d+)/g;

/** Hashes a bundle without its source map, so that comments, formatting and file names do not count. */
export function codeChecksum(source: string): string {
  // esbuild names a module's default export after its file.
  const code = source.split(SOURCE_MAP)[0]!.replace(/\b\w+_default\b/g, 'default');
  return createHash('sha256').update(code).digest('hex');
}

/** Returns a manifest as it may be written or sent. */
export function withoutSource<Run extends { readonly code?: MethodCode | undefined }>(manifest: Run): Run {
  if (manifest.code === undefined) return manifest;
  const { source: _, ...code } = manifest.code;
  return { ...manifest, code };
}

/**
 * Returns a method whose results are checked. Each call evaluates the bundle again, so that simulated peers share no
 * variables, just like real ones. Throws CONFIG_INVALID.
 */
export function loadMethod<Kind extends MethodKind>(
  kind: Kind,
  name: string,
  code: MethodCode | undefined,
): MethodDefinitions[Kind] {
  const invalid = (problem: string, hint: string) =>
    configError(METHOD_FIELDS[kind], `the ${kind} ${plainName(name)} ${problem}`, hint);
  if (code?.source === undefined) throw invalid('has no code', 'plan the run again from its scenario');
  const lines = sourceLinesOf(code.source);
  let found: MethodDefinitions[Kind] | undefined;
  const collect = (given: MethodKind) => (definition: MethodDefinitions[Kind]) => {
    if (given === kind && definition.name === plainName(name)) found = definition;
    return definition;
  };
  const runtime = { strategy: collect('strategy'), pruner: collect('pruner'), quantizer: collect('quantizer'), topK };
  try {
    const evaluate = compileFunction(code.source, [RUNTIME_VARIABLE, 'require', 'console'], { filename: BUNDLE_NAME });
    // A peer's standard output carries its events.
    evaluate(runtime, createRequire(import.meta.url), new Console(process.stderr));
  } catch (error) {
    throw invalid(`is in a module that fails on a peer: ${error} (${lines.ofError(error)})`, OWN_MODULE_HINT);
  }
  if (found === undefined) throw invalid('is not defined when its module is imported', 'define it at the top level');
  return checkedMethod(kind, found, lines);
}

function sourceLinesOf(source: string): SourceLines {
  const originalLine = (line: number, column: number) => {
    const map = new SourceMap(JSON.parse(Buffer.from(source.split(SOURCE_MAP)[1]!, 'base64').toString()));
    const entry = map.findEntry(line, column);
    return 'originalSource' in entry ? `${entry.originalSource}:${entry.originalLine + 1}` : null;
  };
  return {
    ofError(error) {
      const frames = [...((error as Error | null)?.stack ?? '').matchAll(BUNDLE_FRAME)];
      const places = frames.map(([, line, column]) => originalLine(Number(line) - 1, Number(column) - 1));
      return places.find((place) => place !== null && !/^murmuration:|node_modules/.test(place)) ?? null;
    },
    ofFunction(called) {
      const index = source.indexOf(String(called));
      const before = source.slice(0, index).split('\n');
      return index < 0 ? null : originalLine(before.length - 1, before.at(-1)!.length);
    },
  };
}
