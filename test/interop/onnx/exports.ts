import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Tensor } from 'onnxruntime-web';
import { expect } from 'vitest';
import { openModel } from '../../../api/open-model.ts';
import { seededRandom } from '../../../src/support/random.ts';
import type { Container } from '../../../trainer/formats/mur/container.ts';
import { encodeContainer } from '../../../trainer/formats/mur/encode-container.ts';
import { usageOf } from '../../../trainer/formats/mur/usage-of.ts';
import { encodeOnnx } from '../../../trainer/formats/onnx/encode-onnx.ts';
import type { MemorySamples } from '../../../trainer/inference/memory-samples.ts';
import type { PredictedRow } from '../../../trainer/inference/prediction.ts';
import { elementCount } from '../../../trainer/models/layers/layer.ts';
import { npyBytes } from '../../trainer/data/arrays/npy-bytes.ts';
import { type Feeds, PythonRuntime, type Results, runInWasm } from './runtimes.ts';

/** The same raw samples for `predict` and for an exported model. */
export interface Samples {
  readonly source: string | MemorySamples;
  readonly feeds: Feeds;
}

/** Exports models to a temporary folder, and runs them in both builds of ONNX Runtime. */
export class Exports implements AsyncDisposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'murmur-onnx-'));
  readonly python = new PythonRuntime();
  #files = 0;

  write(extension: string, content: string | Uint8Array): string {
    const path = join(this.folder, `${this.#files++}.${extension}`);
    writeFileSync(path, content);
    return path;
  }

  export(container: Container): string {
    return this.write('onnx', encodeOnnx(container).bytes);
  }

  /** Checks a model's export, and returns its results in Python and in WebAssembly. */
  run(container: Container, feeds: Feeds): Promise<Results[]> {
    const file = this.export(container);
    return Promise.all([this.python.run(file, feeds), runInWasm(file, feeds)]);
  }

  pixels(pixels: Uint8Array, shape: readonly number[]): Samples {
    const dims = [pixels.length / elementCount(shape), ...shape];
    return { source: this.write('npy', npyBytes('|u1', dims, pixels)), feeds: { pixels: new Tensor(pixels, dims) } };
  }

  /** Returns three random images for a model. */
  randomPixels(container: Container): Samples {
    const { shape } = usageOf(container).preparation.input as { shape: number[] };
    const random = seededRandom('pixels');
    return this.pixels(
      Uint8Array.from({ length: 3 * elementCount(shape) }, () => random.below(256)),
      shape,
    );
  }

  async predict(container: Container, source: Samples['source']): Promise<PredictedRow[]> {
    const model = await openModel(this.write('mur', encodeContainer(container)), { backend: 'wasm' });
    const rows: PredictedRow[] = [];
    await model.predictEach(source, (row) => rows.push(row));
    return rows;
  }

  async expectLogitsOfPredict(container: Container, { source, feeds }: Samples): Promise<void> {
    const expected = (await this.predict(container, source)).flatMap(({ outputs }) => [...outputs]);
    for (const { logits } of await this.run(container, feeds)) expectClose(logits!.data, expected);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.python.close();
    rmSync(this.folder, { recursive: true });
  }
}

export function numbers(values: readonly number[], shape: readonly number[]): Samples {
  const size = elementCount(shape);
  const source = Array.from({ length: values.length / size }, (_, at) => values.slice(at * size, (at + 1) * size));
  return { source, feeds: { values: new Tensor('float64', values, [source.length, ...shape]) } };
}

/** Expects absolute differences below 1e-4, among values that are spread far more widely. */
export function expectClose(actual: readonly unknown[], expected: readonly number[]): void {
  expect(actual).toHaveLength(expected.length);
  expect(Math.max(...expected) - Math.min(...expected)).toBeGreaterThan(0.01);
  expect(Math.max(...expected.map((value, at) => Math.abs(value - Number(actual[at]))))).toBeLessThan(1e-4);
}
