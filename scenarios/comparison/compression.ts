import { join } from 'node:path';
import { DEFAULT_PRUNER, prunerOf, pruners } from '../../src/compression/pruners/pruners.ts';
import { DEFAULT_QUANTISER, quantiserOf, quantisers } from '../../src/compression/quantisers/quantisers.ts';
import { DEFAULT_REGULARISER, regularisers } from '../../src/compression/regularisers/regularisers.ts';
import { MAX_LEVELS } from '../../src/compression/replica/coded-tensor.ts';
import { codersByName } from '../../src/compression/tensor-coders/tensor-coders.ts';
import { encodeContainer } from '../../src/container/encode-container.ts';
import type { Manifest } from '../../src/manifest.ts';
import { modelSpecOf } from '../../src/models/model-spec.ts';
import { structures } from '../../src/models/structures.ts';
import type { Scenario } from '../define-scenario.ts';
import { formatBytes, formatSeconds, formatShare } from '../format.ts';
import type { ScenarioComponents } from '../run-scenario.ts';
import { type TrainedNetwork, trainedNetwork } from './trained-network.ts';

/** A way to keep replicas small. What it leaves out is done in the usual way. */
export type CompressionMethod = Partial<Scenario['compression']>;

const others = (names: Iterable<string>, usual: string | null, methodOf: (name: string) => CompressionMethod) =>
  [...names].flatMap((name) => (name === usual ? [] : [[name, methodOf(name)] as const]));

/** All of them, by the name of the part that is not the usual one; the first is the usual way. */
export const compressionMethods = new Map<string, CompressionMethod>([
  [DEFAULT_PRUNER, {}],
  ...others(pruners.keys(), DEFAULT_PRUNER, (pruner) => ({ pruner })),
  ...others(quantisers.keys(), DEFAULT_QUANTISER, (quantiser) => ({ quantiser })),
  // Fewer bits for each weight of a network that is not pruned, as inference has them.
  ['8-bit', { quantiser: 'uniform', density: 1, levels: MAX_LEVELS }],
  ['16-bit', { quantiser: '16-bit', density: 1 }],
  ...others(regularisers.keys(), DEFAULT_REGULARISER, (regulariser) => ({ regulariser })),
  ['distillation', { distillation: 1000 }],
  // Whichever code is shortest is the usual way.
  ...others(codersByName.keys(), null, (coder) => ({ coder })),
  // Other layers, pruned in the usual way. They are compared where somebody names them: some want a learning rate of their own.
  ...others(structures.keys(), null, () => ({})),
]);

/** A scenario's settings with a method in the place of its own. */
export function compressedBy(name: string, { density, levels }: Scenario['compression']): Scenario['compression'] {
  return { density, levels, ...compressionMethods.get(name), enabled: true };
}

/** Names of those that take a network as it is, and need nothing of it that it has not. */
export function suitedMethods({ topology }: Manifest['model']): string[] {
  const { layout } = modelSpecOf(topology);
  const suits = (name: string, { pruner, quantiser }: CompressionMethod) => {
    const parts = [...[pruner].flat().map(prunerOf), ...[quantiser].flat().map(quantiserOf)];
    return !structures.has(name) && parts.every(({ lacking }) => (lacking?.(layout) ?? null) === null);
  };
  return [...compressionMethods].flatMap(([name, method]) => (suits(name, method) ? [name] : []));
}

/** What authors say of their own method on a network. */
export interface Published {
  readonly ratio: number;
  readonly accuracy: number;
  readonly source: string;
}

const deepCompression = 'Han et al., Deep Compression, ICLR 2016, table 1';
/** It counts weights, not bytes. */
const surgery = 'Guo et al., Dynamic Network Surgery, NIPS 2016';
const published: Readonly<Record<string, Readonly<Record<string, Published>>>> = {
  'by-deviation': {
    'lenet-300-100': { ratio: 40, accuracy: 0.9842, source: deepCompression },
    'lenet-5': { ratio: 39, accuracy: 0.9926, source: deepCompression },
  },
  'dynamic-surgery': {
    'lenet-300-100': { ratio: 56, accuracy: 0.9801, source: surgery },
    'lenet-5': { ratio: 108, accuracy: 0.9909, source: surgery },
  },
};

/** What a method has made of a network. */
export interface CompressedNetwork {
  readonly name: string;
  /** Of a peer's file, the median; and how many times smaller that is than float32. */
  readonly bytes: number;
  readonly ratio: number;
  /** Of what the file holds, on the whole test set; null where the task has none. */
  readonly accuracy: number | null;
  readonly loss: number | null;
  /** With weights that are not 0, for one sample. */
  readonly multiplyAdds: number;
  readonly seconds: number;
  readonly published: Published | null;
}

export interface CompressionComparison {
  readonly network: string;
  /** Accuracy of the same run with whole replicas. */
  readonly unpruned: number | null;
  readonly unprunedLoss: number | null;
  readonly methods: readonly CompressedNetwork[];
}

export interface CompressionInit {
  readonly network: string;
  /** Trains the network, and keeps replicas small. */
  readonly scenario: Scenario;
  readonly methods: readonly string[];
  /** For the folders of all runs. */
  readonly folder: string;
  readonly working: string;
}

/**
 * Trains a network once as it is, and once with each method, where the folder has none of that setting. Those that differ in their coder
 * alone write the same one. Null where it was interrupted; throws what a run failed of.
 */
export async function compareCompression(
  components: ScenarioComponents,
  { network, scenario, methods, folder, working }: CompressionInit,
): Promise<CompressionComparison | null> {
  /** By all that training depends on. */
  const trained = new Map<string, TrainedNetwork>();
  /** Of the first network, the one as it is: a structure has fewer parameters before anything is pruned. */
  let wholeBytes: number | undefined;
  const resultOf = async (name: string, changed: Partial<Scenario>): Promise<CompressedNetwork | null> => {
    const { coder, ...learning } = changed.compression!;
    const key = JSON.stringify({ ...changed, compression: learning });
    const paths = { out: join(folder, name), working };
    const prepared = { ...scenario, control: null, ...changed, compression: learning };
    const made = trained.get(key) ?? (await trainedNetwork(components, prepared, paths));
    if (made === null) return null;
    trained.set(key, made);
    const { container, denseBytes, ...measures } = made;
    wholeBytes ??= denseBytes;
    const bytes = encodeContainer(container, [coder].flat()[0]).length;
    const result = {
      name,
      bytes,
      ratio: wholeBytes / bytes,
      ...measures,
      published: published[name]?.[network] ?? null,
    };
    const { accuracy, seconds } = result;
    components.progress.write(`${name}: ${formatBytes(bytes)}, ${formatShare(accuracy)}, ${formatSeconds(seconds)}\n`);
    return result;
  };
  const { compression, training } = scenario;
  const whole = await resultOf('unpruned', {
    compression: { ...compression, enabled: false, goal: undefined },
    training: { ...training, l1: 0 },
  });
  if (whole === null) return null;
  const results: CompressedNetwork[] = [];
  for (const name of methods) {
    const result = await resultOf(name, {
      compression: compressedBy(name, compression),
      ...(structures.has(name) && { structure: name }),
    });
    if (result === null) return null;
    results.push(result);
  }
  return { network, unpruned: whole.accuracy, unprunedLoss: whole.loss, methods: results };
}
