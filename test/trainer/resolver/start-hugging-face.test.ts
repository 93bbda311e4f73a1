import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { resolveScenario } from '../../../trainer/resolver/define-scenario.ts';
import { modelOf } from '../../../trainer/resolver/model.ts';
import { startFileOf } from '../../../trainer/resolver/start.ts';

const folder = mkdtempSync(join(tmpdir(), 'murmur-hub-start-'));
writeFileSync(join(folder, 'config.json'), '{"model_type":"llama"}');
afterAll(() => rmSync(folder, { recursive: true }));

const scenario = { name: 'hub', model: 'pooled-mlp-64', target: { value: 0.9 }, limits: { samples: 100_000 } };

test('a Hugging Face folder as start is refused as such', () =>
  expect(startFileOf(resolveScenario({ ...scenario, start: folder }), folder)).rejects.toThrow(
    /^start: .* is a Hugging Face model \(llama\)/,
  ));

test('a Hugging Face config as model is refused as such', () =>
  expect(modelOf(resolveScenario({ ...scenario, model: 'config.json' }), folder)).rejects.toThrow(
    /^model: .* is a Hugging Face model \(llama\)/,
  ));
