import { createReadStream } from 'node:fs';
import { pipeline, Readable } from 'node:stream';
import { constants, createGunzip } from 'node:zlib';
import { detectEncoding, ENCODING_HEAD_BYTES } from '../../../src/support/decode-text.ts';

/** Yields a text file as UTF-8 chunks. The file may be gzipped, be in UTF-16 or have a byte-order mark. */
export async function* textChunks(file: string): AsyncGenerator<Buffer> {
  const saved = await peek(createReadStream(file));
  const plain = isGzip(saved.head) ? await peek(unzip(saved.all)) : saved;
  const decoder = new TextDecoder(detectEncoding(plain.head));
  for await (const chunk of plain.all) yield Buffer.from(decoder.decode(chunk, { stream: true }));
  yield Buffer.from(decoder.decode());
}

function isGzip([first, second]: Uint8Array): boolean {
  return first === 0x1f && second === 0x8b;
}

/** Decompresses a gzip stream. A truncated stream yields as much as can be decoded. */
function unzip(chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  const gunzip = createGunzip({ finishFlush: constants.Z_SYNC_FLUSH });
  // The callback can ignore errors, because reading the returned stream throws them.
  return pipeline(Readable.from(chunks), gunzip, () => {});
}

/** Returns the first bytes of a stream without consuming them, because a pipe can be read only once. */
async function peek(
  chunks: AsyncIterable<Uint8Array>,
): Promise<{ readonly head: Uint8Array; readonly all: AsyncIterable<Uint8Array> }> {
  const rest = chunks[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < ENCODING_HEAD_BYTES) {
    const { value, done } = await rest.next();
    if (done) break;
    head = Buffer.concat([head, value]);
  }
  async function* all() {
    yield head;
    for (let next = await rest.next(); !next.done; next = await rest.next()) yield next.value;
  }
  return { head, all: all() };
}
