import { cp } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { Workplace } from '../end-to-end/workplace.ts';

const workplace = new Workplace();

/** The released run has three inputs: it dropped the 300 shops, and read the codes only as numbers. */
const sample = (name: string) => new URL(`../released/narrow-table/${name}`, import.meta.url);

function row(index: number): string {
  const code = (index * 11) % 40;
  const label = (code * code * 7 + code) % 11 < 5 ? 'a' : 'b';
  return `${(index % 13) / 13},s${(index * 7) % 300},${code},${(index * 3) % 50},${label}\n`;
}

test('a stored run resumes with the columns that its model has inputs for, but a new one needs all', async () => {
  const rows = Array.from({ length: 1500 }, (_, index) => row(index));
  await workplace.write('shops.csv', `x,shop,code,region_id,y\n${rows.join('')}`);
  await cp(sample('manifest.json'), workplace.path('manifest.json'));
  await cp(sample('checkpoint'), workplace.path('state/checkpoint'));
  const flags = ['--run', 'manifest.json', '--listen', '127.0.0.1:0', '--state', 'state'];
  const { status, stdout } = await workplace.run('peer', ...flags);
  expect(status).toBe(0);
  expect(stdout).toMatch(/resumed from round 20.*columns named "shop".*finished: accuracy 57\.00 %/s);

  const model = '() => tf.sequential({ layers: [tf.layers.dense({ units: 2, inputShape: [3] })] })';
  const scenario = `{ name: 'new', model: ${model}, data: { kind: 'table', path: 'shops.csv' }, limits: { epochs: 1 } }`;
  await workplace.write('new.mjs', `import { tf } from 'murmuration'; export default ${scenario};`);
  expect(await workplace.run('plan', 'new.mjs', '--peers', '1')).toMatchObject({
    status: 2,
    stderr: expect.stringContaining('needs 343 inputs'),
  });
});

test('a stored run that held out single rows of patients resumes with them, and says so', async () => {
  const rows = Array.from(
    { length: 200 },
    (_, row) => `${1000 + (row >> 2)},${((row * 7) % 13) / 13},${'ab'[(row >> 2) % 2]}\n`,
  );
  await workplace.write('visits.csv', `patient_id,x,y\n${rows.join('')}`);
  await cp(new URL('../released/row-holdout', import.meta.url), workplace.path('visits'), { recursive: true });
  const flags = ['--run', 'visits/manifest.json', '--listen', '127.0.0.1:0', '--state', 'visits'];
  const { status, stdout } = await workplace.run('peer', ...flags);
  expect(status).toBe(0);
  expect(stdout).toMatch(/resumed from round.*too high for a new patient_id.*finished: accuracy 47\.50 %/s);
});
