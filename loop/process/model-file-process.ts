/** The child process with which the Python client saves and loads `.mur` files. See README.md. */
import '../../src/system/no-debugger.ts';
import { writeFileSync } from 'node:fs';
import { headerSchema } from '../../src/formats/mur/named/header.ts';
import { reusedBuffer } from '../../src/support/bytes.ts';
import { isFailure } from '../../src/support/errors.ts';
import { countProgress, onProgress, type Progress } from '../../src/support/progress.ts';
import { openNamedModelFile, readFully, writeNamedModelFile } from '../../src/system/named-model-file.ts';

// Blocking calls on the descriptors move the elements several times faster than `process.stdin` and `process.stdout`.
const INPUT = 0;
const OUTPUT = 1;
const ERRORS = 2;
const REPORT_EVERY_MS = 3_000;

let reportedMs = 0;

function report({ activity, done, total }: Progress): void {
  if (!total || performance.now() < reportedMs + REPORT_EVERY_MS) return;
  reportedMs = performance.now();
  writeFileSync(ERRORS, `progress ${activity}, ${Math.floor((100 * done) / total)}%\n`);
}

function receive(length: number): Buffer {
  const bytes = Buffer.alloc(length);
  readFully(INPUT, bytes, null);
  return bytes;
}

async function save(path: string, isOwn: boolean): Promise<void> {
  const header = headerSchema.parse(JSON.parse(receive(receive(4).readUInt32LE()).toString()));
  await writeNamedModelFile(path, header, (into) => readFully(INPUT, into, null), isOwn);
}

async function load(path: string): Promise<void> {
  using file = await openNamedModelFile(path);
  const blocks = await file.check();
  writeFileSync(OUTPUT, `${JSON.stringify(file.tensors)}\n`);
  const bytes = blocks.reduce((sum, { byteLength }) => sum + byteLength, 0);
  using progress = countProgress('loading the model', 'byte', bytes);
  const bufferOf = reusedBuffer();
  for (const block of blocks) {
    const elements = bufferOf(block.byteLength);
    await block.readInto(elements);
    writeFileSync(OUTPUT, elements);
    progress.advance(elements.length);
  }
}

const [operation, path = '', owner] = process.argv.slice(2);
try {
  using _reports = onProgress(report);
  await (operation === 'save' ? save(path, owner === 'own') : load(path));
} catch (error) {
  if (!isFailure(error)) throw error;
  process.stderr.write(JSON.stringify({ code: error.code, message: error.message }), () => process.exit(1));
}
