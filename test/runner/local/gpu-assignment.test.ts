import { describe, expect, it } from 'vitest';
import { gpuForRank, parseGpuList } from '../../../runner/local/gpu-assignment.ts';

const hostGpus = ['GPU-aa', 'GPU-bb', 'GPU-cc'];
const assigned = (visible: string | undefined, gpus = hostGpus) =>
  [0, 1, 2, 3].map((rank) => gpuForRank(rank, visible, () => gpus));

describe('gpuForRank', () => {
  it('gives each local rank its own GPU, and wraps around when they run out', () => {
    expect(assigned(undefined)).toEqual(['GPU-aa', 'GPU-bb', 'GPU-cc', 'GPU-aa']);
  });

  it.each([
    ['indices', '4,6, 7,5', ['4', '6', '7', '5']],
    [
      'UUIDs',
      'GPU-8932f937,MIG-GPU-1b2c/1/0',
      ['GPU-8932f937', 'MIG-GPU-1b2c/1/0', 'GPU-8932f937', 'MIG-GPU-1b2c/1/0'],
    ],
    ["Slurm's binding of one GPU per task", '2', ['2', '2', '2', '2']],
    ['a list that an invalid entry ends', '0,2,-1,1', ['0', '2', '0', '2']],
  ])('stays within CUDA_VISIBLE_DEVICES: %s', (_, visible, expected) => {
    expect(assigned(visible)).toEqual(expected);
  });

  it.each(['', '-1', 'NoDevFiles'])('does not undo CUDA_VISIBLE_DEVICES=%j, which hides all GPUs', (visible) => {
    expect(assigned(visible)).toEqual([null, null, null, null]);
  });

  it('assigns nothing on a host without GPUs', () => {
    expect(assigned(undefined, [])).toEqual([null, null, null, null]);
  });
});

describe('parseGpuList', () => {
  it('lists MIG instances in place of their GPU', () => {
    const listing = [
      'GPU 0: NVIDIA A100-SXM4-40GB (UUID: GPU-5d5ba0d6)',
      '  MIG 3g.20gb     Device  0: (UUID: MIG-c6d4f1ef)',
      '  MIG 3g.20gb     Device  1: (UUID: MIG-cba663e8)',
      'GPU 1: NVIDIA GeForce RTX 5090 (UUID: GPU-77aa01)',
    ].join('\n');
    expect(parseGpuList(listing)).toEqual([
      { uuid: 'MIG-c6d4f1ef', card: 0, instanceBytes: 20e9 },
      { uuid: 'MIG-cba663e8', card: 0, instanceBytes: 20e9 },
      { uuid: 'GPU-77aa01', card: 1, instanceBytes: null },
    ]);
  });

  it('finds none in an error message', () => {
    expect(parseGpuList("NVIDIA-SMI has failed because it couldn't communicate with the NVIDIA driver.")).toEqual([]);
  });
});
