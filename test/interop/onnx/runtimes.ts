import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { env, InferenceSession, type Tensor } from 'onnxruntime-web';
import { asBytes } from '../../../src/support/bytes.ts';

export type Feeds = Readonly<Record<string, Tensor>>;
export type Results = Record<string, { readonly dims: readonly number[]; readonly data: readonly unknown[] }>;

export interface Description {
  readonly inputs: Record<string, (number | string)[]>;
  readonly metadata: Record<string, string>;
  /** The type of each initializer. */
  readonly types: Record<string, string>;
  readonly operators: string[];
  /** The operators that ONNX Runtime executes in each run, sorted. */
  readonly remaining: string[];
}

/** One Python process with onnx and onnxruntime. Its calls must not overlap. */
export class PythonRuntime {
  readonly #child = spawn(
    process.env['MURMUR_PYTHON'] ?? 'python3',
    [fileURLToPath(new URL('./serve_onnx.py', import.meta.url))],
    { stdio: ['pipe', 'pipe', 'inherit'] },
  );
  readonly #closed = once(this.#child, 'close');
  readonly #answers = createInterface(this.#child.stdout)[Symbol.asyncIterator]();

  /** Passes a file through `onnx.checker`, and runs it. */
  run(file: string, feeds: Feeds): Promise<Results> {
    const encoded = Object.entries(feeds).map(([name, { type, dims, data }]) => [
      name,
      { type, dims, data: Array.isArray(data) ? data : Buffer.from(asBytes(data)).toString('base64') },
    ]);
    return this.#call('run', file, Object.fromEntries(encoded));
  }

  /** @param config Entries of the session's configuration. */
  describe(file: string, config: Record<string, string> = {}): Promise<Description> {
    return this.#call('describe', file, config);
  }

  script(file: string): Promise<string> {
    return this.#call('script', file);
  }

  async close(): Promise<void> {
    this.#child.stdin.end();
    await this.#closed;
  }

  async #call<T>(...request: unknown[]): Promise<T> {
    this.#child.stdin.write(`${JSON.stringify(request)}\n`);
    const { value, done } = await this.#answers.next();
    if (done) throw new Error('Python has ended; MURMUR_PYTHON must name one with onnx and onnxruntime');
    const { result, error } = JSON.parse(value);
    if (error !== undefined) throw new Error(error);
    return result;
  }
}

/** Runs a file in the WebAssembly build that browsers use. */
export async function runInWasm(file: string, feeds: Feeds): Promise<Results> {
  env.wasm.numThreads = 1;
  const session = await InferenceSession.create(await readFile(file));
  try {
    const results = Object.entries(await session.run(feeds));
    return Object.fromEntries(results.map(([name, { dims, data }]) => [name, { dims, data: [...data] }]));
  } finally {
    await session.release();
  }
}
