import * as core from '@tensorflow/tfjs-core';
import { NATIVE_ENGINE } from './native-builds.ts';
import { isNodeBackend } from './tensorflow-binding.ts';
import { tensorFlowKernels } from './tensorflow-fused.ts';
import { TensorHandles } from './tensorflow-handles.ts';
import { kernelFunctionOf } from './tensorflow-operators.ts';

type Operands = Record<'a' | 'b', core.TensorInfo>;

/** Registers our kernels for native TensorFlow, and replaces the stock ones that make needless calls. */
export function installTensorFlowKernels(): void {
  // The stock kernel, which the ReLU gradient uses, spends eight operations on propagating NaN. The loss reveals it anyway.
  replaceKernel(core.Step, (args, stock) =>
    args.attrs?.['alpha'] === 0 ? core.cast(core.greater(args.inputs['x'] as core.Tensor, 0), 'float32') : stock(args),
  );
  const backend: object | null = core.findBackend(NATIVE_ENGINE);
  if (!isNodeBackend(backend)) return;
  const handles = new TensorHandles(backend);
  for (const [kernelName, kernel] of Object.entries(tensorFlowKernels)) {
    const kernelFunc = kernelFunctionOf(backend, handles, kernel);
    core.registerKernel({ kernelName, backendName: NATIVE_ENGINE, kernelFunc });
  }
  replaceKernel(core.Reshape, ({ inputs, attrs }) => {
    const x = inputs['x']!;
    const size = core.util.sizeFromShape(x.shape);
    return handles.view(x, core.util.inferFromImplicitShape(attrs!['shape'] as number[], size));
  });
  replaceKernel(core.Cast, (args, stock) => {
    const x = args.inputs['x']!;
    return args.attrs!['dtype'] === x.dtype ? handles.view(x, x.shape) : stock(args);
  });
  const moved = (result: ReturnType<core.KernelFunc>, shapeOf: (shape: number[]) => number[]) => {
    const tensor = result as core.Tensor;
    const view = handles.view(tensor, shapeOf(tensor.shape));
    tensor.dispose();
    return view;
  };
  // Residual connections add two views of matrices, and the next layer reshapes their sum to a matrix again.
  replaceKernel(core.Add, (args, stock) => {
    const { a, b } = args.inputs as Operands;
    const inputs = { a: handles.baseOf(a), b: handles.baseOf(b) };
    const areAlike = core.util.arraysEqual(a.shape, b.shape) && core.util.arraysEqual(inputs.a.shape, inputs.b.shape);
    return areAlike ? moved(stock({ ...args, inputs }), () => a.shape) : stock(args);
  });
  // TensorFlow.js turns a matrix into a batch of one before each product, and back after it.
  replaceKernel(core.BatchMatMul, (args, stock) => {
    const { a, b } = args.inputs as Operands;
    if (![a, b].every(({ shape }) => shape.length === 3 && shape[0] === 1)) return stock(args);
    const inputs = { a: { ...a, shape: a.shape.slice(1) }, b: { ...b, shape: b.shape.slice(1) } };
    return moved(stock({ ...args, inputs }), (shape) => [1, ...shape]);
  });
}

function replaceKernel(
  kernelName: string,
  compute: (args: Parameters<core.KernelFunc>[0], stock: core.KernelFunc) => ReturnType<core.KernelFunc>,
): void {
  const stock = core.getKernel(kernelName, NATIVE_ENGINE);
  if (!stock) return;
  core.unregisterKernel(kernelName, NATIVE_ENGINE);
  core.registerKernel({ ...stock, kernelFunc: (args) => compute(args, stock.kernelFunc) });
}
