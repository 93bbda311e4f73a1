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
  readonly headers?: Readonly<Record<string, string>> | undefined;
  /** The hint in the error that is thrown if the size or checksum does not match. */
  readonly hint: string;
}

/** The destination of a download. An interrupted download resumes after the bytes it already holds. */
export interface DownloadTarget {
  /** Number of bytes written so far. */
  readonly received: number;
  write(chunk: Uint8Array): Promise<void>;
  clear(): Promise<void>;
  /** Returns the SHA-256 of all bytes written so far, in hexadecimal. */
  sha256(): Promise<string>;
}

/**
 * Downloads `file` from `url` into `draft`, resuming if possible. Clears the draft if verification fails.
 *
 * @throws DATA_CORRUPT if the size or checksum does not match. Errors from `fetch` and the draft are passed on.
 */
export async function fetchFile(
  { fetch, clock }: FetchComponents,
  file: PublishedFile,
  url: string,
  draft: DownloadTarget,
  options: FetchOptions,
): Promise<void> {
  const controller = new AbortController();
  const signal = options.signal ? AbortSignal.any([controller.signal, options.signal]) : controller.signal;
  const onTimeout = () => controller.abort(new Error(`no data received for ${DOWNLOAD_IDLE_TIMEOUT_MS} ms`));
  let cancel = clock.after(DOWNLOAD_IDLE_TIMEOUT_MS, onTimeout);
  const mismatch = async (field: string, problem: string) => {
    await draft.clear();
    return new MurmurError({ code: 'DATA_CORRUPT', file: url, field, problem, hint: options.hint });
  };
  try {
    if (draft.received < file.bytes) {
      // Disable content encoding: transparently decompressing a .gz file would change its checksum.
      const headers: Record<string, string> = { ...options.headers, 'accept-encoding': 'identity' };
      if (draft.received > 0) headers['range'] = `bytes=${draft.received}-`;
      const response = await fetch(url, { signal, headers });
      if (!response.ok || response.body === null) throw new Error(`HTTP status ${response.status}`);
      if (!resumesAt(response, draft.received)) await draft.clear();
      for await (const chunk of response.body as AsyncIterable<Uint8Array>) {
        cancel();
        cancel = clock.after(DOWNLOAD_IDLE_TIMEOUT_MS, onTimeout);
        if (draft.received + chunk.length > file.bytes) {
          throw await mismatch('size', `exceeds the expected ${file.bytes} bytes`);
        }
        await draft.write(chunk);
        options.onProgress?.(file.name, draft.received, file.bytes);
      }
    }
    if (draft.received !== file.bytes) {
      throw await mismatch('size', `expected ${file.bytes} bytes, got ${draft.received}`);
    }
    const sum = await draft.sha256();
    if (sum !== file.sha256) throw await mismatch('sha256', `expected ${file.sha256}, got ${sum}`);
  } finally {
    cancel();
    controller.abort();
  }
}

/** Returns whether the response starts at byte `received`. A server may ignore the range and send the whole file. */
function resumesAt(response: Response, received: number): boolean {
  return response.status === 206 && response.headers.get('content-range')?.startsWith(`bytes ${received}-`) === true;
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
