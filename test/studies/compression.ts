import '../../src/support/polyfill.ts';
import { parseArgs } from 'node:util';
import { layerAdaptivePruner } from '../../src/compression/pruners/magnitude.ts';
import { nearest, type Quantizer } from '../../src/compression/quantizers/quantizer.ts';
import { quantizers } from '../../src/compression/quantizers/quantizers.ts';
import { nodeDisk } from '../../src/support/disk.ts';
import { seededRandom } from '../../src/support/random.ts';
import type { Pruner } from '../../trainer/compression/pruners/pruner.ts';
import { pruners } from '../../trainer/compression/pruners/pruners.ts';
import { createCompute } from '../../trainer/compute/tensorflow-compute.ts';
import { loadTestSet } from '../../trainer/data/load.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import { parametersOf } from '../../trainer/formats/mur/container.ts';
import { openContainer } from '../../trainer/machine/container-file.ts';
import { modelSpecOf } from '../../trainer/models/model-spec.ts';

/**
 * Measures the test accuracy of one-shot pruning and quantization, without fine-tuning. Quantizers are applied after
 * the layer-adaptive pruner, as in Han et al., Deep Compression, ICLR 2016, figure 6.
 *
 * Usage: npm run study:compression -- --file FILE.mur --data FOLDER
 */
const DENSITIES = [0.3, 0.2, 0.1, 0.05, 0.03];
const LEVELS = [4, 8, 16, 32, 64];
/** The density to which the model is pruned before quantization. */
const PRUNED_TO = 0.1;

const { values } = parseArgs({
  options: { file: { type: 'string', default: '' }, data: { type: 'string', default: '' } },
});
const container = await openContainer(values.file);
const trained = parametersOf(container);
const { layout } = modelSpecOf(container.model.topology);
const kernels = layout.tensors.filter(({ role }) => role === 'kernel');
const { whole } = evaluationSamples(await loadTestSet(values.data, 1, nodeDisk, '--data'), 1, seededRandom(0));
const compute = await createCompute({ topology: container.model.topology, backend: 'wasm' });

/** Returns a copy of the parameters with `change` applied to every weight matrix. Biases are unchanged. */
function changed(parameters: Float32Array, change: (kernel: Float32Array, index: number) => Float32Array) {
  const all = parameters.slice();
  for (const [index, { offset, size }] of kernels.entries()) {
    all.set(change(parameters.subarray(offset, offset + size), index), offset);
  }
  return all;
}

function pruned(pruner: Pruner, density: number): Float32Array {
  const thresholds = pruner.thresholds(
    kernels.map(({ offset, size }) => trained.subarray(offset, offset + size)),
    density,
  );
  return changed(trained, (kernel, k) => kernel.map((value) => (Math.abs(value) < thresholds[k]! ? 0 : value)));
}

function quantized(parameters: Float32Array, quantizer: Quantizer, levels: number): Float32Array {
  return changed(parameters, (kernel) => {
    const codebook = quantizer.codebook(
      kernel.filter((value) => value !== 0),
      levels,
    );
    return kernel.map((value) => (value === 0 ? 0 : codebook[nearest(codebook, value)]!));
  });
}

async function printTable<T extends { readonly name: string }>(
  head: string,
  columns: readonly number[],
  rows: readonly T[],
  cell: (row: T, column: number) => Float32Array,
): Promise<void> {
  console.log(`| ${head} | ${columns.join(' | ')} |\n| --- |${' --- |'.repeat(columns.length)}`);
  for (const row of rows) {
    const cells: string[] = [];
    for (const column of columns) cells.push(await percent(cell(row, column)));
    console.log(`| ${row.name} | ${cells.join(' | ')} |`);
  }
  console.log();
}

async function percent(parameters: Float32Array): Promise<string> {
  return (100 * (await compute.evaluate(parameters, whole)).accuracy!).toFixed(2);
}

console.log(`Uncompressed: ${await percent(trained)} %\n`);
await printTable('density', DENSITIES, [...pruners.values()], pruned);
const small = pruned(layerAdaptivePruner, PRUNED_TO);
await printTable('levels', LEVELS, [...quantizers.values()], (quantizer, levels) =>
  quantized(small, quantizer, levels),
);
compute.dispose();
