import { createReadStream } from 'node:fs';
import { pipeline, Readable } from 'node:stream';
import { constants, createGunzip } from 'node:zlib';
import { ENCODING_HEAD_BYTES, encodingOf } from '../../src/support/decode-text.ts';

/** A file's text as UTF-8, in pieces, however it was saved: UTF-16, with a byte-order mark, compressed by gzip. */
export async function* textChunks(file: string): AsyncGenerator<Buffer> {
  const saved = await peek(createReadStream(file));
  const plain = isGzip(saved.head) ? await peek(unzip(saved.all)) : saved;
  const decoder = new TextDecoder(encodingOf(plain.head));
  for await (const chunk of plain.all) yield Buffer.from(decoder.decode(chunk, { stream: true }));
  yield Buffer.from(decoder.decode());
}

function isGzip([first, second]: Uint8Array): boolean {
  return first === 0x1f && second === 0x8b;
}

/** What there is of a file that ends too early is taken. */
function unzip(chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  const gunzip = createGunzip({ finishFlush: constants.Z_SYNC_FLUSH });
  // An error comes out of what is read.
  return pipeline(Readable.from(chunks), gunzip, () => {});
}

/** Looks at the first bytes of a stream, which may be a pipe and can be read only once. */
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
