import { Add, broadcast_util, type KernelFunc, Multiply, RealDiv, Sub, type TensorInfo } from '@tensorflow/tfjs-core';
import { kernels } from '../kernel-set.ts';
import { addressOf, type WasmBackend } from './wasm-backend.ts';

/** In the order of `Operation` in kernels/arrays.cc. */
const OPERATIONS = [Add, Sub, Multiply, RealDiv];

/** Neighboring axes along which both operands broadcast alike, with each operand's stride. */
interface Axis {
  length: number;
  readonly a: number;
  readonly b: number;
}

const UNIT_AXIS: Axis = { length: 1, a: 1, b: 1 };

/** Arithmetic on floats. Broadcasts that need more than three axes fall back to `stock`. */
export const arithmetic = OPERATIONS.map((name, operation): [string, (stock: KernelFunc) => KernelFunc] => [
  name,
  (stock) => (args) => {
    const { a, b } = args.inputs as { a: TensorInfo; b: TensorInfo };
    const shape = broadcast_util.assertAndGetBroadcastShape(a.shape, b.shape);
    const [columns = UNIT_AXIS, rows = UNIT_AXIS, planes = UNIT_AXIS, further] = mergedAxes(shape, a.shape, b.shape);
    if (further || shape.includes(0) || a.dtype !== 'float32' || b.dtype !== 'float32') return stock(args);
    const backend = args.backend as WasmBackend;
    const y = backend.makeOutput(shape, 'float32');
    const left = [addressOf(a, backend), planes.a, rows.a, columns.a];
    const right = [addressOf(b, backend), planes.b, rows.b, columns.b];
    kernels().combine(...left, ...right, addressOf(y, backend), planes.length, rows.length, columns.length, operation);
    return y;
  },
]);

/** Returns the axes of a broadcast, innermost first. */
function mergedAxes(shape: readonly number[], a: readonly number[], b: readonly number[]): Axis[] {
  const axes: Axis[] = [];
  let [aStride, bStride] = [1, 1];
  for (let back = 1; back <= shape.length; back++) {
    const length = shape.at(-back)!;
    if (length === 1) continue;
    const [aLength, bLength] = [a.at(-back) ?? 1, b.at(-back) ?? 1];
    const axis = { length, a: aLength === 1 ? 0 : aStride, b: bLength === 1 ? 0 : bStride };
    const inner = axes.at(-1);
    if (inner && axis.a === inner.a * inner.length && axis.b === inner.b * inner.length) inner.length *= length;
    else axes.push(axis);
    aStride *= aLength;
    bStride *= bLength;
  }
  return axes;
}
