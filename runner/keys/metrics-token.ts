/** The token that a peer's `--metrics` port asks for. It outlives a run, so that Prometheus is configured only once. */
import { randomBytes } from 'node:crypto';
import { dirname, join } from 'node:path';
import { decodeText } from '../../src/support/decode-text.ts';
import { configError, type MurmurError } from '../../src/support/errors.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { PRIVATE_FILE_MODE, restrict } from '../../src/system/private-files.ts';
import { explainWriteError } from '../../src/system/write-errors.ts';
import { userKeyFile } from './run-key.ts';
import { ensureSecretFile } from './secret-file.ts';

export const TOKEN_VARIABLE = 'MURMUR_METRICS_TOKEN';

/** Too long to guess, and needs no escaping in an address or a header. */
const TOKEN = /^[\w-]{16,256}$/;
const MAX_FILE_BYTES = 4096;

export function drawToken(): string {
  return randomBytes(16).toString('hex');
}

/** Returns the token in `MURMUR_METRICS_TOKEN`, or else the user's, which is created on first use. Throws CONFIG_INVALID. */
export async function readMetricsToken(): Promise<string> {
  const given = process.env[TOKEN_VARIABLE];
  if (given?.trim()) return tokenIn(given, TOKEN_VARIABLE);
  const file = join(dirname(userKeyFile()), 'metrics.token');
  const { content } = await ensureSecretFile(file, { draw: () => `${drawToken()}\n`, read, writeError });
  // A copy from another machine may have lost its mode.
  await restrict(file, PRIVATE_FILE_MODE);
  return tokenIn(decodeText(content ?? new Uint8Array()) ?? '', file);
}

/** The error never quotes the text, because it may be a secret. */
function tokenIn(text: string, source: string): string {
  if (TOKEN.test(text.trim())) return text.trim();
  const hint = 'use 16 to 256 letters, digits, dashes and underscores, such as the output of openssl rand -hex 16';
  throw configError(source, 'does not contain a valid token', hint);
}

function read(file: string): Promise<Uint8Array | null> {
  return nodeDisk.read(file, MAX_FILE_BYTES).catch(() => {
    throw configError(file, 'cannot be read, or is too large for a token', `delete it, or set ${TOKEN_VARIABLE}`);
  });
}

function writeError(file: string, error: unknown): MurmurError {
  const { cause, hint } = explainWriteError(error, dirname(file), `set ${TOKEN_VARIABLE}`);
  return configError('metrics', `cannot write the token to ${file} (${cause})`, hint);
}
