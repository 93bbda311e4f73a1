import { mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { drawSharedKey, formatSharedKey, parseSharedKey } from '../../protocols/transports/libp2p/shared-key.ts';
import { decodeText } from '../../src/support/decode-text.ts';
import { configError, isFailure, type MurmurError } from '../../src/support/errors.ts';
import { sleep } from '../../src/system/clock.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { PRIVATE_FILE_MODE } from '../../src/system/private-files.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { explainWriteError } from '../../src/system/write-errors.ts';
import { redactInvitations } from './invitation.ts';

export const KEY_VARIABLE = 'MURMUR_KEY';

/** A key file has 95 bytes, or twice as many in UTF-16. */
const MAX_FILE_BYTES = 4096;
/** How long another process may take between creating a key file and writing it, on a busy network file system. */
const WRITE_TIMEOUT_MS = 10_000;
const POLL_MS = 50;

/** Reads a key file. Throws CONFIG_INVALID. */
export async function readKeyFile(file: string): Promise<Uint8Array> {
  return keyOf(file, await contentOf(file));
}

/**
 * Returns the key in a file, which is created if it does not exist. Any number of processes may do so at once, also on
 * different hosts, and all get the same key. Throws CONFIG_INVALID.
 */
export async function ensureKeyFile(file: string): Promise<{ key: Uint8Array; isNew: boolean }> {
  const isNew = (await contentOf(file)) === null && (await createKeyFile(file));
  const deadlineMs = systemClock.nowMs() + WRITE_TIMEOUT_MS;
  for (;;) {
    const content = await contentOf(file);
    if (content?.length !== 0 || systemClock.nowMs() >= deadlineMs) return { key: keyOf(file, content), isNew };
    await sleep(systemClock, POLL_MS);
  }
}

/** Returns false if another process was first. A rename would replace its key, and not every file system has hard links. */
async function createKeyFile(file: string): Promise<boolean> {
  try {
    await mkdir(dirname(file), { recursive: true });
    await writeFile(file, formatSharedKey(drawSharedKey()), { flag: 'wx', mode: PRIVATE_FILE_MODE, flush: true });
    return true;
  } catch (error) {
    const { code, syscall } = error as NodeJS.ErrnoException;
    if (syscall === 'open' && code === 'EEXIST') return false;
    // A full disk must not leave an empty key behind.
    if (syscall !== 'open' && syscall !== 'mkdir') await rm(file, { force: true });
    const { cause, hint } = explainWriteError(error, dirname(file), `use another key file, or set ${KEY_VARIABLE}`);
    throw configError('--key', `cannot write ${quoted(file)} (${cause})`, hint);
  }
}

function contentOf(file: string): Promise<Uint8Array | null> {
  return nodeDisk.read(file, MAX_FILE_BYTES).catch((error: unknown) => {
    throw isFailure(error) ? unusableKey('--key', `${quoted(file)} cannot be read, or is too large for a key`) : error;
  });
}

function keyOf(file: string, content: Uint8Array | null): Uint8Array {
  if (content === null) throw unusableKey('--key', `${quoted(file)} does not exist`);
  const key = parseSharedKey(decodeText(content) ?? '');
  if (key === null) throw unusableKey('--key', `${quoted(file)} does not contain a valid key`);
  return key;
}

/** The error never quotes the invalid content, because it may be a secret. */
export function unusableKey(field: string, problem: string): MurmurError {
  const hint = 'create a key with murmur key FILE or openssl rand -hex 32 > FILE, and pass the same file to every peer';
  return configError(field, problem, hint);
}

/** Whether a text contains what may be an invitation, a key, or half of a key. */
function holdsSecret(text: string): boolean {
  return /[\da-f]{32}|[\w+/-]{43}=|\/key\/swarm\/psk/i.test(text) || redactInvitations(text) !== text;
}

function quoted(file: string): string {
  return holdsSecret(file) ? `a key itself belongs in ${KEY_VARIABLE}, and a file of that name` : file;
}
