import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { encode } from 'fast-png';
import { afterAll } from 'vitest';
import type * as Api from '../../api/index.ts';
import { loadModel } from '../../api/index.ts';
import { type Random, seededRandom } from '../../src/support/random.ts';
import { parametersOf } from '../../trainer/formats/mur/container.ts';
import { openContainer } from '../../trainer/machine/container-file.ts';
import { modelSpecOf } from '../../trainer/models/model-spec.ts';
import type { ScenarioDefinition } from '../../trainer/resolver/define-scenario.ts';

/** The built package, because simulations start their threads from it. */
export const api: typeof Api = await import(new URL('../../dist/api/index.js', import.meta.url).href);

const centers = Array.from({ length: 16 }, (_, cluster) => {
  const random = seededRandom(cluster);
  return Array.from({ length: 8 }, () => random.normal());
});

/** Generated data and simulated runs in a temporary folder. */
export class ScenarioRuns {
  readonly folder = mkdtempSync(join(tmpdir(), 'murmur-scenario-'));

  constructor() {
    afterAll(() => rmSync(this.folder, { recursive: true }));
  }

  write(name: string, content: string | Uint8Array): string {
    const path = join(this.folder, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content);
    return path;
  }

  /** Writes a square PNG file whose channels have these values. */
  image(name: string, side: number, level: (channel: number) => number): void {
    const data = Uint8Array.from({ length: 3 * side * side }, (_, at) => level(at % 3));
    this.write(name, encode({ width: side, height: side, channels: 3, data }));
  }

  table(name: string, count: number, row: (random: Random) => Record<string, number | string>) {
    const random = seededRandom(name);
    const rows = Array.from({ length: count }, () => row(random));
    const lines = [Object.keys(rows[0]!), ...rows.map(Object.values)].map((cells) => cells.join());
    return { kind: 'table', path: this.write(name, lines.join('\n')) } as const;
  }

  /** A table of eight inputs and a label. Each class has two clusters. */
  clusters(name: string, count: number, { spread = 0.6, classes = 8 } = {}) {
    return this.table(name, count, (random) => {
      const cluster = random.below(2 * classes);
      const inputs = centers[cluster]!.map((center, at) => [`x${at}`, (center + spread * random.normal()).toFixed(3)]);
      return { ...Object.fromEntries(inputs), label: `class${cluster % classes}` };
    });
  }

  async run(scenario: Partial<ScenarioDefinition>, options: Api.RunOptions = {}) {
    const codes: string[] = [];
    const definition = { name: 'test', mode: 'simulated', peers: 2, limits: { epochs: 2 }, ...scenario } as const;
    const summary = await this.train(definition, {
      ...options,
      out: options.out ?? join(this.folder, 'runs'),
      onEvent(event) {
        if (event.type === 'warning') codes.push(event.code);
        options.onEvent?.(event);
      },
    });
    return { ...summary, codes, file: summary.peers[0]!.file! };
  }

  protected train(definition: ScenarioDefinition, options: Api.RunOptions & { out: string }) {
    return api.run(definition, options);
  }
}

/** Settings with which no weight moves. */
export const STILL = { peers: 1, training: { learningRate: 1e-9 }, limits: { samples: 64 } };

/** Returns a model's answers as numbers: the index and probability of a class, values, or the loss of a text. */
export async function answersOf(file: string, path: string): Promise<number[]> {
  const model = await loadModel(file);
  const { predictions } = await model.predict(path);
  return predictions.flatMap(({ class: name, certainty, values = {}, loss }) => [
    ...(name === undefined ? [] : [model.outputs.indexOf(name), certainty!]),
    ...Object.values(values),
    ...(loss == null ? [] : [loss]),
  ]);
}

export function largestDifference(some: readonly number[], others: readonly number[]): number {
  if (some.length === 0 || some.length !== others.length) return Number.POSITIVE_INFINITY;
  return Math.max(...some.map((value, at) => Math.abs(value - others[at]!)));
}

/** Measures the trainable weight matrices in a model file. */
export async function compressionOf(file: string) {
  const container = await openContainer(file);
  const parameters = parametersOf(container);
  const kernels = modelSpecOf(container.model.topology)
    .layout.tensors.filter(({ role, frozen, name }) => role === 'kernel' && !frozen && !name.includes('depthwise'))
    .map(({ offset, size }) => parameters.subarray(offset, offset + size));
  const total = (count: (kernel: Float32Array) => number) => kernels.reduce((sum, kernel) => sum + count(kernel), 0);
  return {
    bytes: container.bytes,
    density: total((kernel) => kernel.filter(Boolean).length) / total(({ length }) => length),
    levels: Math.max(...kernels.map((kernel) => new Set(kernel.filter(Boolean)).size)),
  };
}
