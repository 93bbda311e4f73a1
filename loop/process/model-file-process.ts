/** The child process with which the Python client saves and loads `.mur` files. See README.md. */
import '../../src/system/no-debugger.ts';
import { pipeline } from 'node:stream/promises';
import { ByteStream } from '../../src/formats/mur/byte-stream.ts';
import { headerSchema } from '../../src/formats/mur/named/header.ts';
import { isFailure } from '../../src/support/errors.ts';
import { openNamedModelFile, writeNamedModelFile } from '../../src/system/named-model-file.ts';

async function save(path: string, isOwn: boolean): Promise<void> {
  const input = new ByteStream(process.stdin);
  const length = Buffer.from(await input.take(4)).readUInt32LE();
  const header = headerSchema.parse(JSON.parse(Buffer.from(await input.take(length)).toString()));
  await writeNamedModelFile(path, header, input, isOwn);
}

async function* load(path: string): AsyncGenerator<Uint8Array> {
  const { tensors, blocks } = await openNamedModelFile(path);
  yield Buffer.from(`${JSON.stringify(tensors)}\n`);
  for await (const { bytes } of blocks()) yield bytes;
}

const [operation, path = '', owner] = process.argv.slice(2);
try {
  await (operation === 'save' ? save(path, owner === 'own') : pipeline(load(path), process.stdout));
} catch (error) {
  if (!isFailure(error)) throw error;
  process.stderr.write(JSON.stringify({ code: error.code, message: error.message }), () => process.exit(1));
}
