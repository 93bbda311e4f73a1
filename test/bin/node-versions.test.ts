/** @module-tag registries */
import { expect, test } from 'vitest';
import { OLDEST_NODE } from '../../src/version.ts';
import { builtModule } from '../end-to-end/built-murmur.ts';
import { Workplace } from '../end-to-end/workplace.ts';
import { shell } from '../support/shell.ts';

const workplace = new Workplace();

test('two peers train on the oldest supported Node, and the same build of TensorFlow loads', async () => {
  const place = { cwd: workplace.folder };
  // This package holds Node's binary for one platform, and runs no script when installed.
  const name = `node-${process.platform}-${process.arch}`;
  await shell(`npm install --prefer-offline --no-audit --prefix ${OLDEST_NODE} ${name}@${OLDEST_NODE}`, place);
  const murmur = `${OLDEST_NODE}/node_modules/${name}/bin/node "${builtModule}"`;
  const settings = '--set target.value=0.5 --set limits.samples=40000 --set control=null';
  const output = await shell(`${murmur} run quickstart --peers 2 --backend wasm ${settings}`, place);
  expect(output).toMatch(/^shared weights +equal on all peers$/m);
  const env = { MURMUR_TENSORFLOW: process.env['TEST_TENSORFLOW'] ?? process.env['MURMUR_TENSORFLOW'] };
  expect(await shell(`${murmur} setup tensorflow --check`, { ...place, env })).toMatch(/^tensorflow works.*\n$/);
});
