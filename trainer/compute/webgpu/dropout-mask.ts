import type { KernelConfig, TensorInfo } from '@tensorflow/tfjs-core';
import { DROPOUT_MASK, type MaskSettings } from '../../models/layers/dropout.ts';
import { WEBGPU } from './adapter.ts';

const WORKGROUP_SIZE = 64;

/** `mixedBits` in WGSL. TensorFlow.js supplies `uniforms` and `setOutputAtIndex`. */
const SHADER = `
  fn main(index: i32) {
    if (index >= uniforms.size) { return; }
    var bits = (uniforms.seed ^ (u32(index + 1) * 0x9e3779b1u)) * 0x85ebca6bu;
    bits = (bits ^ (bits >> 13u)) * 0xc2b2ae35u;
    setOutputAtIndex(index, select(uniforms.scale, 0.0, (bits ^ (bits >> 16u)) < uniforms.threshold));
  }`;

/** The part of the TensorFlow.js `WebGPUBackend` that is used here. */
interface ProgramRunner {
  runWebGPUProgram(
    program: object,
    inputs: TensorInfo[],
    dtype: 'float32',
    uniforms: { type: 'uint32' | 'float32'; data: number[] }[],
  ): TensorInfo;
}

export const dropoutMaskKernel: KernelConfig = {
  kernelName: DROPOUT_MASK,
  backendName: WEBGPU,
  kernelFunc({ backend, attrs }) {
    const { size, seed, threshold, scale } = attrs as MaskSettings;
    const program = {
      shaderKey: DROPOUT_MASK,
      variableNames: [],
      uniforms: 'seed: u32, threshold: u32, scale: f32,',
      outputShape: [size],
      size: true,
      workgroupSize: [WORKGROUP_SIZE, 1, 1],
      dispatchLayout: { x: [0] },
      dispatch: [Math.ceil(size / WORKGROUP_SIZE), 1, 1],
      getUserCode: () => SHADER,
    };
    return (backend as ProgramRunner).runWebGPUProgram(program, [], 'float32', [
      { type: 'uint32', data: [seed] },
      { type: 'uint32', data: [threshold] },
      { type: 'float32', data: [scale] },
    ]);
  },
};
