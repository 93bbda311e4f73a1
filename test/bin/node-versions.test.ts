/** @module-tag registries */
import { expect, test } from 'vitest';
import { builtModule } from '../end-to-end/built-murmur.ts';
import { Workplace } from '../end-to-end/workplace.ts';
import { shell } from '../support/shell.ts';

const OTHER_VERSIONS = [20, 22, 24].filter((major) => major !== Number.parseInt(process.versions.node, 10));
const workplace = new Workplace();

test.each(OTHER_VERSIONS)('two peers train on Node %i, and the same build of TensorFlow loads', async (major) => {
  const place = { cwd: workplace.folder };
  // This package holds Node's binary for one platform, and runs no script when installed.
  const name = `node-${process.platform}-${process.arch}`;
  await shell(`npm install --prefer-offline --no-audit --prefix ${major} ${name}@${major}`, place);
  const murmur = `${major}/node_modules/${name}/bin/node "${builtModule}"`;
  const settings = '--set target.value=0.5 --set limits.samples=40000 --set control=null';
  const output = await shell(`${murmur} run quickstart --peers 2 --backend wasm ${settings}`, place);
  expect(output).toMatch(/^shared weights +equal on all peers$/m);
  const env = { MURMUR_TENSORFLOW: process.env['TEST_TENSORFLOW'] ?? process.env['MURMUR_TENSORFLOW'] };
  expect(await shell(`${murmur} setup tensorflow --check`, { ...place, env })).toMatch(/^tensorflow works.*\n$/);
});
