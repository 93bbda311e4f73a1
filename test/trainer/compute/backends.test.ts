import { setWasmPaths } from '@tensorflow/tfjs-backend-wasm';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { chooseBackend } from '../../../trainer/compute/backends.ts';

// Vitest runs each file in its own process. In this one, the path of the wasm module is wrong.
describe('chooseBackend if wasm cannot start', () => {
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => {});
  beforeAll(() => setWasmPaths('/no/such/folder/'));
  afterAll(() => warn.mockRestore());

  it('throws if wasm is forced', () =>
    expect(chooseBackend('wasm')).rejects.toMatchObject({ code: 'BACKEND_UNAVAILABLE', failure: { backend: 'wasm' } }));

  it('falls back to the next backend without printing banners', async () => {
    expect(await chooseBackend(null)).toBe('cpu');
    warn.mockClear();
    const { square } = await import('@tensorflow/tfjs-core');
    expect([...(await square([1, 2]).data())]).toEqual([1, 4]);
    expect(warn).not.toHaveBeenCalled();
  });

  it('refuses a backend that does not exist', () =>
    expect(chooseBackend('abacus' as 'cpu')).rejects.toMatchObject({
      code: 'BACKEND_UNAVAILABLE',
      failure: { backend: 'abacus' },
    }));
});
