import { homedir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { setTensorFlowEnvironment, tensorflowFolder } from '../../../trainer/machine/tensorflow-home.ts';

afterEach(() => {
  vi.unstubAllEnvs();
});

it('is the configured directory, or else the XDG data directory', () => {
  vi.stubEnv('MURMUR_TENSORFLOW', '/mine');
  vi.stubEnv('XDG_DATA_HOME', '/data');
  expect(tensorflowFolder()).toBe('/mine');
  vi.stubEnv('MURMUR_TENSORFLOW', 'relative');
  expect(tensorflowFolder()).toBe(join(process.cwd(), 'relative'));
  vi.stubEnv('MURMUR_TENSORFLOW', '');
  expect(tensorflowFolder()).toBe('/data/murmuration/tensorflow');
  vi.stubEnv('XDG_DATA_HOME', '');
  expect(tensorflowFolder()).toBe(join(homedir(), '.local/share/murmuration/tensorflow'));
});

it('defaults to one thread and quiet logging, unless the user overrides them', () => {
  vi.stubEnv('TF_CPP_MIN_LOG_LEVEL', undefined);
  vi.stubEnv('TF_NUM_INTRAOP_THREADS', '4');
  setTensorFlowEnvironment();
  expect(process.env['TF_CPP_MIN_LOG_LEVEL']).toBe('2');
  expect(process.env['TF_NUM_INTRAOP_THREADS']).toBe('4');
});

it('disables Vulkan device selection without a desktop, unless the user has chosen a GPU', () => {
  vi.stubEnv('NODEVICE_SELECT', undefined);
  vi.stubEnv('XDG_RUNTIME_DIR', undefined);
  vi.stubEnv('MESA_VK_DEVICE_SELECT', '10de:2684');
  setTensorFlowEnvironment();
  expect(process.env['NODEVICE_SELECT']).toBeUndefined();
  vi.stubEnv('MESA_VK_DEVICE_SELECT', undefined);
  setTensorFlowEnvironment();
  expect(process.env['NODEVICE_SELECT']).toBe('1');
});

it('leaves one GPU visible until TensorFlow has loaded', () => {
  vi.stubEnv('CUDA_VISIBLE_DEVICES', '4,6');
  const showOtherGpus = setTensorFlowEnvironment();
  expect(process.env['CUDA_VISIBLE_DEVICES']).toBe('4');
  showOtherGpus();
  setTensorFlowEnvironment(3);
  expect(process.env['CUDA_VISIBLE_DEVICES']).toBe('6');
});
