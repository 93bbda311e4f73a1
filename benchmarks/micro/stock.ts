/**
 * Compares a training step of ours with stock TensorFlow.js on the `wasm` backend. The two alternate, swapping kernels
 * in between, and the median ratio is reported. Only dense models are measured, because stock TensorFlow.js cannot
 * train convolutions on this backend.
 */
import '@tensorflow/tfjs-backend-wasm';
import {
  _FusedMatMul,
  Add,
  BatchMatMul,
  Cast,
  getKernel,
  Identity,
  type KernelConfig,
  losses,
  Multiply,
  oneHot,
  RealDiv,
  registerKernel,
  type Scalar,
  Sub,
  Sum,
  type Tensor,
  Transpose,
  tensor,
  tidy,
  unregisterKernel,
  type Variable,
  variableGrads,
} from '@tensorflow/tfjs-core';
import { layersModel } from '../../test/support/layers-model.ts';
import type { Compute } from '../../trainer/compute/compute.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { modelSpecOf } from '../../trainer/models/model-spec.ts';
import { topologyOf } from '../../trainer/models/zoo.ts';
import type { Row } from './report.ts';
import { compareSteps, type Step } from './steps.ts';

export async function stockRows(): Promise<Row[]> {
  const stock = denseKernels();
  (await createCompute({ topology: topologyOf('mlp-100').topology, backend: 'wasm' })).dispose();
  const kernels = { stock, ours: denseKernels() };
  const row = await stockRow('lenet-300-100', 64, kernels);
  return [{ ...row, figure: 'wasmStockOverOurs', atLeast: 2.5 }, await stockRow('mlp-100', 32, kernels)];
}

async function stockRow(
  name: string,
  batch: number,
  kernels: { stock: KernelConfig[]; ours: KernelConfig[] },
): Promise<Row> {
  const { topology } = topologyOf(name);
  const compute = await createCompute({ topology, backend: 'wasm' });
  const stock = { step: await stockStep(compute, topology), prepare: () => useKernels(kernels.stock) };
  const ours = { step: compute.gradient.bind(compute), prepare: () => useKernels(kernels.ours) };
  const { oneMs, otherMs, oneOverOther } = await compareSteps(topology, [stock, ours], { batch, rounds: 200 });
  compute.dispose();
  return {
    figure: null,
    what: `gradient of ${name}, batch ${batch}: stock over ours`,
    ratio: oneOverOther,
    measured: `stock ${oneMs.toFixed(2)} ms, ours ${otherMs.toFixed(2)} ms`,
  };
}

/** A training step written as in the TensorFlow.js documentation. */
async function stockStep({ layout }: Compute, topology: unknown): Promise<Step> {
  const model = await layersModel(topology);
  const variables = model.trainableWeights.map((weight) => weight.read() as Variable);
  return async (parameters, batch, into) =>
    tidy(() => {
      layout.tensors.forEach(({ offset, size, shape }, i) => {
        variables[i]!.assign(tensor(parameters.slice(offset, offset + size), [...shape]));
      });
      const inputs = tensor(batch.inputs, [batch.count, ...modelSpecOf(topology).inputShape]);
      const labels = oneHot(batch.targets, 10);
      const { value, grads } = variableGrads(
        () => losses.softmaxCrossEntropy(labels, model.apply(inputs, { training: true }) as Tensor) as Scalar,
        variables,
      );
      layout.tensors.forEach(({ offset }, i) => {
        into.set(grads[variables[i]!.name]!.dataSync<'float32'>(), offset);
      });
      return value.dataSync()[0]!;
    });
}

/** Our kernels that a model of dense layers uses. */
function denseKernels(): KernelConfig[] {
  return [Add, BatchMatMul, Cast, _FusedMatMul, Identity, Multiply, RealDiv, Sub, Sum, Transpose].map((name) =>
    getKernel(name, 'wasm'),
  );
}

function useKernels(kernels: readonly KernelConfig[]): void {
  for (const kernel of kernels) {
    unregisterKernel(kernel.kernelName, kernel.backendName);
    registerKernel(kernel);
  }
}
