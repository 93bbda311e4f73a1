import type { Collected } from '../../peer/accumulator/vectors/collect-entries.ts';
import { releasePages } from '../../src/kernels/mapped-memory.ts';
import { sliceOf } from '../../src/kernels/workspace.ts';
import type { Sidecar } from '../sidecar/sidecar.ts';
import { entryCountOf } from '../sidecar/syncing/entry-chunks.ts';
import { HalfRuns } from './half-runs.ts';
import type { RequestOf } from './messages.ts';
import { SharedFile } from './shared-file.ts';

/** Serves the requests that work in place on a client's stages. */
export class Stages {
  readonly #sidecar: Sidecar;
  readonly #files: Partial<Record<RequestOf<'map'>['part'], SharedFile>>[] = [{}, {}];

  constructor(sidecar: Sidecar) {
    this.#sidecar = sidecar;
  }

  map({ stage, part, path }: RequestOf<'map'>): void {
    const files = this.#files[stage]!;
    files[part]?.close();
    files[part] = new SharedFile(path, this.#sidecar.weights.pool);
  }

  /** Syncs the snapshot in a stage, and replaces it with the correction. Returns whether its steps were discarded. */
  async exchange(request: RequestOf<'exchange'>): Promise<boolean> {
    const { stage, offset, count, stepSize = null, steps, rows } = request;
    const { sync, weights } = this.#sidecar;
    const file = this.#files[stage]!.weights!;
    const values = file.load(sliceOf(file.words, 0, count));
    const halves = request.halves.length > 0 && new HalfRuns(weights, this.#files[stage]!.halves!, request.halves);
    if (halves) await sync.run(halves.widen(values));
    const changed = new Map(
      rows.map(([tensor, text]) => [tensor, new Int32Array(new Uint8Array(Buffer.from(text, 'base64')).buffer)]),
    );
    await sync.run(sync.upload(values, offset, stepSize, steps, changed));
    const isDiscarded = await sync.commit(request);
    await sync.run(sync.download({ values, isCorrection: true }, offset));
    file.store(values);
    if (halves) await sync.run(halves.narrow(offset));
    // A stage has room for the largest partition so far.
    releasePages(file.words.subarray(count));
    return isDiscarded;
  }

  async collect(stage: number, from: number, isEarly: boolean): Promise<Collected> {
    const { sync } = this.#sidecar;
    const { indices, values } = this.#files[stage]!;
    const into = { positions: new Uint32Array(indices!.words.buffer), values: values!.words };
    const collected = await sync.run(sync.collect(into, from, isEarly));
    for (const file of [indices!, values!]) file.store(file.words.subarray(0, entryCountOf(collected)));
    return collected;
  }

  close(): void {
    for (const files of this.#files.splice(0, 2, {}, {})) for (const file of Object.values(files)) file.close();
  }
}
