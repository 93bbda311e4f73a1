/** The `tf` namespace that scenario scripts import from `murmuration`. */
// Building a model initializes its weights, which needs some backend. Peers choose their own for training.
import '@tensorflow/tfjs-backend-cpu';
import * as core from '@tensorflow/tfjs-core';
import { patchOrthogonalInitializer } from './orthogonal.ts';

export * from '@tensorflow/tfjs-core';
// Type declarations for the chained methods that are added below.
export type * from '@tensorflow/tfjs-core/dist/public/chained_ops/register_all_chained_ops.js';
export * from '@tensorflow/tfjs-layers';

/** Operations that are also tensor methods, with the tensor as their first argument. */
const operations =
  `abs acos acosh add all any argMax argMin asin asinh atan atan2 atanh avgPool batchNorm batchToSpaceND broadcastTo cast
  ceil clipByValue conv1d conv2d conv2dTranspose cos cosh cumprod cumsum depthToSpace depthwiseConv2d dilation2d div divNoNan dot elu equal
  erf euclideanNorm exp expandDims expm1 fft floor floorDiv gather greater greaterEqual ifft irfft isFinite isInf isNaN leakyRelu less
  lessEqual localResponseNormalization log log1p logSigmoid logSoftmax logSumExp logicalAnd logicalNot logicalOr logicalXor matMul max
  maxPool maximum mean min minimum mirrorPad mod mul neg norm notEqual oneHot onesLike pad pool pow prelu prod reciprocal relu relu6 reshape
  reverse rfft round rsqrt selu separableConv2d sigmoid sign sin sinh slice softmax softplus spaceToBatchND split sqrt square
  squaredDifference squeeze step stridedSlice sub sum tan tanh tile topk transpose unique unsortedSegmentSum unstack zerosLike`.split(
    /\s+/,
  );

type Operation = (...given: unknown[]) => unknown;

/** Tensor methods whose name or arguments differ from the operation's. */
const others: Readonly<Record<string, (this: core.Tensor, ...given: never[]) => unknown>> = {
  as1D: flatten,
  flatten,
  asScalar() {
    return core.reshape(this, []);
  },
  as2D: shaped,
  as3D: shaped,
  as4D: shaped,
  as5D: shaped,
  reshapeAs(like: core.Tensor) {
    return core.reshape(this, like.shape);
  },
  asType(type: core.DataType) {
    return core.cast(this, type);
  },
  toBool() {
    return core.cast(this, 'bool');
  },
  toFloat() {
    return core.cast(this, 'float32');
  },
  toInt() {
    return core.cast(this, 'int32');
  },
  concat(rest: core.Tensor | core.Tensor[], axis?: number) {
    return core.concat([this, ...[rest].flat()], axis);
  },
  stack(rest: core.Tensor | core.Tensor[], axis?: number) {
    return core.stack([this, ...[rest].flat()], axis);
  },
  where(condition: core.Tensor, other: core.Tensor) {
    return core.where(condition, this, other);
  },
  resizeBilinear(...given: never[]) {
    return (core.image.resizeBilinear as Operation)(this, ...given);
  },
  resizeNearestNeighbor(...given: never[]) {
    return (core.image.resizeNearestNeighbor as Operation)(this, ...given);
  },
};

function flatten(this: core.Tensor) {
  return core.reshape(this, [this.size]);
}

function shaped(this: core.Tensor, ...shape: number[]) {
  return core.reshape(this, shape);
}

/**
 * Adds chained methods such as `a.add(b)` to tensors. `@tensorflow/tfjs` would do this, but it includes every browser
 * backend. Some initializers fail without these methods.
 */
function addTensorMethods(): void {
  const methods = core.Tensor.prototype as unknown as Record<string, unknown>;
  for (const name of operations) {
    const operation = (core as unknown as Record<string, Operation>)[name]!;
    methods[name] ??= function (this: core.Tensor, ...given: unknown[]) {
      return operation(this, ...given);
    };
  }
  for (const [name, method] of Object.entries(others)) methods[name] ??= method;
}

/**
 * A program may also load a TensorFlow.js of its own. All copies share one engine, which refuses a variable name that is
 * taken, but each copy numbers its layers from 1. A variable whose name is taken therefore gets a generated one.
 */
function renameDuplicateVariables(): void {
  const engine = core.engine();
  const makeVariable = engine.makeVariable.bind(engine);
  engine.makeVariable = (value, trainable, name, dtype) =>
    makeVariable(value, trainable, name !== undefined && name in engine.registeredVariables ? undefined : name, dtype);
}

// Suppresses the banner that the CPU backend prints on first use.
core.enableProdMode();
addTensorMethods();
renameDuplicateVariables();
patchOrthogonalInitializer();
