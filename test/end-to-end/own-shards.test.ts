/** @module-tag slow */
import { beforeAll, expect, test } from 'vitest';
import type { Summary } from '../../trainer/results/trainer-summary.ts';
import { ownShards, setFlags, writeOwnShards } from '../support/own-shards.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();

beforeAll(() => writeOwnShards(workplace.folder, 1));

test('peers with two labels each learn all of them', async () => {
  // A model trained on two of the eight labels cannot reach this target.
  const sets = setFlags({ ...ownShards, 'target.value': 0.6 });
  const ended = await workplace.run('run', 'small.mjs', '--json', '--mode', 'simulated', '--out', 'runs', ...sets);
  expect(ended.status, ended.stderr).toBe(0);
  const summary: Summary = JSON.parse(ended.stdout.trimEnd().split('\n').at(-1)!);
  expect(summary).toMatchObject({ converged: true, fingerprintsEqual: true });
}, 500_000);
