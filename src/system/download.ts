import { hash } from 'node:crypto';
import { MurmurError } from '../support/errors.ts';
import type { Clock } from './clock.ts';

/** A download that receives no data for this long is abandoned, so that the next mirror can be tried. */
export const DOWNLOAD_IDLE_TIMEOUT_MS = 20_000;

/** The published name, size and checksum of a file. A download is never allowed to exceed this size. */
export interface PublishedFile {
  readonly name: string;
  readonly bytes: number;
  /** SHA-256 checksum in hexadecimal. */
  readonly sha256: string;
}

export interface FetchComponents {
  readonly fetch: typeof globalThis.fetch;
  readonly clock: Clock;
}

export interface FetchOptions {
  /** Called after each chunk with the number of bytes received so far and the total size. */
  readonly onProgress?: ((file: string, bytes: number, total: number) => void) | undefined;
  /** Cancels the download. */
  readonly signal?: AbortSignal | undefined;
  /** The hint in the error that is thrown if the size or checksum does not match. */
  readonly hint: string;
}

/**
 * Downloads `file` from `url` into memory.
 *
 * @throws DATA_CORRUPT if the size or checksum does not match. Errors from `fetch` are passed on.
 */
export async function fetchFile(
  { fetch, clock }: FetchComponents,
  file: PublishedFile,
  url: string,
  options: FetchOptions,
): Promise<Uint8Array> {
  const controller = new AbortController();
  const signal = options.signal ? AbortSignal.any([controller.signal, options.signal]) : controller.signal;
  const onTimeout = () => controller.abort(new Error(`no data received for ${DOWNLOAD_IDLE_TIMEOUT_MS} ms`));
  let cancel = clock.after(DOWNLOAD_IDLE_TIMEOUT_MS, onTimeout);
  const mismatch = (field: string, problem: string) =>
    new MurmurError({ code: 'DATA_CORRUPT', file: url, field, problem, hint: options.hint });
  try {
    // Disable content encoding: transparently decompressing a .gz file would change its checksum.
    const response = await fetch(url, { signal, headers: { 'accept-encoding': 'identity' } });
    if (!response.ok || response.body === null) throw new Error(`HTTP status ${response.status}`);
    const content = new Uint8Array(file.bytes);
    let received = 0;
    for await (const chunk of response.body as AsyncIterable<Uint8Array>) {
      cancel();
      cancel = clock.after(DOWNLOAD_IDLE_TIMEOUT_MS, onTimeout);
      if (received + chunk.length > file.bytes) throw mismatch('size', `exceeds the expected ${file.bytes} bytes`);
      content.set(chunk, received);
      received += chunk.length;
      options.onProgress?.(file.name, received, file.bytes);
    }
    if (received !== file.bytes) throw mismatch('size', `expected ${file.bytes} bytes, got ${received}`);
    const sum = hash('sha256', content);
    if (sum !== file.sha256) throw mismatch('sha256', `expected ${file.sha256}, got ${sum}`);
    return content;
  } finally {
    cancel();
    controller.abort();
  }
}

/** OpenSSL error codes for a certificate from an untrusted issuer. */
const UNTRUSTED_ISSUER_CODES = new Set([
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
]);

/** Returns the reason that `fetch` failed (refused, unknown host, aborted), which it stores in `error.cause`. */
export function rootMessage(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const root = error.cause instanceof Error ? error.cause : error;
  // An AggregateError has no message, only one error for each address of the host.
  if (root instanceof AggregateError) return [...new Set(root.errors.map(rootMessage))].join(', ');
  const { code } = root as NodeJS.ErrnoException;
  if (code === undefined || !UNTRUSTED_ISSUER_CODES.has(code)) return root.message;
  return `${root.message} (if a proxy intercepts TLS, set NODE_EXTRA_CA_CERTS to its certificate file)`;
}
