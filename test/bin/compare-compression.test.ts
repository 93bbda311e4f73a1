/** @module-tag slow */
import { expect, test } from 'vitest';
import { formatBytes } from '../../src/support/format.ts';
import { Workplace } from '../end-to-end/workplace.ts';

const workplace = new Workplace();

test('compares compression methods in one table', async () => {
  const brief = ['data.kind=digits', 'data.train=1000', 'data.test=100', 'peers=1', 'limits.samples=1500'];
  const names = 'ternary,hashed,ternary+rice,ternary+huffman';
  const command = ['compare-compression', 'lenet-300-100', '--methods', names, '--json'];
  const compare = () => workplace.run(...command, ...brief.flatMap((field) => ['--set', field]));
  const { stdout, stderr, status } = await compare();
  expect(status, stderr).toBe(0);
  const { network, unpruned, methods } = JSON.parse(stdout);
  expect([network, unpruned, methods.length]).toEqual(['lenet-300-100', expect.any(Number), 4]);
  const [{ bytes, ratio, ...ternary }, hashed, rice, huffman] = methods;
  expect(ternary).toMatchObject({ name: 'ternary', accuracy: expect.any(Number), published: null });
  // The size of a real run varies, so the table is compared with the size that this run reports.
  expect(stderr).toMatch(new RegExp(`^ternary .* ${formatBytes(bytes)} .*%`, 'm'));
  expect(bytes).toBeLessThan(20_000);
  expect(bytes * ratio).toBeCloseTo(4 * 266_610, 0);
  // The target is 6 % of the weights, but the most recently pruned ones are not zero yet.
  expect(ternary.multiplyAdds).toBeLessThan(0.1 * 266_200);
  // The two large weight matrices keep all entries, and store a quarter as many values.
  expect(hashed).toMatchObject({ name: 'hashed', multiplyAdds: expect.any(Number) });
  expect(hashed.multiplyAdds).toBeGreaterThan(0.95 * 265_200);
  expect(hashed.bytes * hashed.ratio).toBeCloseTo(4 * 266_610, 0);
  // These are two encodings of the same model.
  expect(huffman).toEqual({ ...rice, name: 'ternary+huffman', bytes: expect.any(Number), ratio: expect.any(Number) });
  expect(huffman.bytes).not.toBe(rice.bytes);
  expect(huffman.bytes * huffman.ratio).toBeCloseTo(4 * 266_610, 0);

  // Repeating the command trains nothing, so even the times are unchanged.
  expect((await compare()).stdout).toBe(stdout);
});
