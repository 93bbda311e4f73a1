import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { PEER_WARNINGS } from '../../src/support/warnings.ts';
import { resolveScenario } from '../../trainer/resolver/define-scenario.ts';
import { generateReference, readReference, scenarioFields } from './reference.ts';

test('the reference is current; `npm run docs:reference` updates it', async () => {
  for (const [file, page] of await generateReference()) expect(readReference(file), file).toBe(page);
});

test('every scenario field has a description', () => {
  expect(scenarioFields().filter(({ doc }) => !doc)).toEqual([]);
});

test('the documented defaults are the ones that a scenario gets', () => {
  const required = { name: 'a', model: 'mlp-100', target: { value: 0.9 }, limits: { samples: 1000 } };
  const given = ['name', 'model', 'target.value', 'limits.samples'];
  const scenario = resolveScenario(required);
  for (const field of scenarioFields().filter(({ path }) => !given.includes(path))) {
    const value = field.path.split('.').reduce<unknown>((part, key) => Reflect.get(part as object, key), scenario);
    expect(field.default, field.path).toEqual(value);
  }
});

test('every error code is documented', () => {
  const source = readFileSync(new URL('../../src/support/errors.ts', import.meta.url), 'utf8');
  const codes = [...source.matchAll(/code: '(\w+)'/g)].map(([, code]) => code);
  expect(codes.length).toBeGreaterThan(10);
  const page = readReference('events.md');
  for (const code of codes) expect(page).toMatch(new RegExp(`^\\| \`${code}\` \\| [124] \\|`, 'm'));
});

test("the Python clients' warning codes are registered", () => {
  const folder = new URL('../../python/src/murmuration/', import.meta.url);
  const codes = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.py'))
    .flatMap((file) => [...readFileSync(new URL(file, folder), 'utf8').matchAll(/warn\(\s*"([A-Z_]+)"/g)])
    .map(([, code]) => code);
  expect(codes).toContain('GROUP_ALONE');
  expect(Object.keys(PEER_WARNINGS)).toEqual(expect.arrayContaining(codes));
});
