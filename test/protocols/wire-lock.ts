import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { transformSync } from 'esbuild';
import { PROTOCOLS_VERSION } from '../../protocols/hello/constants.ts';

export const LOCK_FILE = 'test/protocols/wire-lock.json';

/** The binary formats and the learning rule. Modules with a message schema are found by their imports. */
const LOCKED =
  /^(src\/codecs|peer\/sync\/rule)\/|^protocols\/.*\b(constants|flat-tuple|frame|framing|vector|byte-planes)\.ts$|\/(dead-zone\.c|block-vectors\.ts)$/;
const HAS_SCHEMA = /from '(zod|.*\/flat-tuple\.ts)'/;

/** A digest of each module on which all peers of one protocol version must agree. */
export interface WireLock {
  readonly protocol: number;
  readonly modules: Readonly<Record<string, string>>;
}

export function storedLock(): WireLock {
  return JSON.parse(readFileSync(LOCK_FILE, 'utf8'));
}

export function currentLock(): WireLock {
  const paths = ['peer', 'protocols', 'src']
    .flatMap((root) => readdirSync(root, { recursive: true, encoding: 'utf8' }).map((path) => `${root}/${path}`))
    .map((path) => path.replaceAll('\\', '/'))
    .filter((path) => /\.(ts|c)$/.test(path))
    .filter(
      (path) => LOCKED.test(path) || (path.startsWith('protocols/') && HAS_SCHEMA.test(readFileSync(path, 'utf8'))),
    );
  return {
    protocol: PROTOCOLS_VERSION,
    modules: Object.fromEntries(paths.sort().map((path) => [path, digestOf(path)])),
  };
}

/** In TypeScript, comments, types, imports and formatting do not count. */
function digestOf(path: string): string {
  const source = readFileSync(path, 'utf8')
    .replaceAll('\r\n', '\n')
    .replace(/^import [^;]*;/gm, '');
  const code = path.endsWith('.ts') ? transformSync(source, { loader: 'ts', minifyWhitespace: true }).code : source;
  return createHash('sha256').update(code).digest('hex').slice(0, 16);
}
