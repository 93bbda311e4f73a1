/** @module-tag frameworks */
import { cp, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { Workplace } from './end-to-end/workplace.ts';
import { PYTHON } from './run/python.ts';
import { CHECKOUT } from './support/checkout.ts';
import { shell } from './support/shell.ts';

const workplace = new Workplace();

beforeAll(() => symlink(join(CHECKOUT, 'node_modules'), workplace.path('node_modules')));

test.each(['src/kernels', 'trainer/compute/kernels'])(
  'the binaries in %s are what their sources compile to',
  async (folder) => {
    const [original, cwd] = [join(CHECKOUT, folder), workplace.path(folder)];
    await cp(original, cwd, { recursive: true });
    await shell('sh build*.sh', {
      cwd,
      env: { ZIG: `${PYTHON} -m ziglang`, ZIG_GLOBAL_CACHE_DIR: workplace.path('zig') },
    });
    expect(await shell(`diff --brief --recursive . "${original}"`, { cwd })).toBe('');
  },
);
