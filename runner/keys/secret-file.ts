/** Creates a file with a secret on first use. */
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { sleep } from '../../src/system/clock.ts';
import { PRIVATE_FILE_MODE } from '../../src/system/private-files.ts';
import { systemClock } from '../../src/system/system-clock.ts';

/** How long another process may take between creating a file and writing it, on a busy network file system. */
const WRITE_TIMEOUT_MS = 10_000;
const POLL_MS = 50;

export interface SecretKind {
  /** Returns the text of a new secret. */
  draw(): string;
  /** Returns null if the file does not exist. */
  read(file: string): Promise<Uint8Array | null>;
  /** Converts an error of the file system. */
  writeError(file: string, error: unknown): Error;
}

/**
 * Returns the content of a file, which is created if it does not exist. Any number of processes may do so at once, also on
 * different hosts, and all get the same secret.
 */
export async function ensureSecretFile(
  file: string,
  kind: SecretKind,
): Promise<{ content: Uint8Array | null; isNew: boolean }> {
  const isNew = (await kind.read(file)) === null && (await create(file, kind));
  const deadlineMs = systemClock.nowMs() + WRITE_TIMEOUT_MS;
  for (;;) {
    const content = await kind.read(file);
    if (content?.length !== 0 || systemClock.nowMs() >= deadlineMs) return { content, isNew };
    await sleep(systemClock, POLL_MS);
  }
}

/** Returns false if another process was first. A rename would replace its secret, and not every file system has hard links. */
async function create(file: string, kind: SecretKind): Promise<boolean> {
  try {
    await mkdir(dirname(file), { recursive: true });
    await writeFile(file, kind.draw(), { flag: 'wx', mode: PRIVATE_FILE_MODE, flush: true });
    return true;
  } catch (error) {
    const { code, syscall } = error as NodeJS.ErrnoException;
    if (syscall === 'open' && code === 'EEXIST') return false;
    // A full disk must not leave an empty file behind.
    if (syscall !== 'open' && syscall !== 'mkdir') await rm(file, { force: true });
    throw kind.writeError(file, error);
  }
}
