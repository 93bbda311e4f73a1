import { join } from 'node:path';
import { expect, test } from 'vitest';
import { privateDataFolders } from '../../../trainer/resolver/data.ts';
import { DATA_ONLY_SCENARIO, withDataPath } from '../../../trainer/resolver/data-defaults.ts';
import { resolveScenario } from '../../../trainer/resolver/define-scenario.ts';
import { withChosenData } from '../../../trainer/run/local-data.ts';
import { failureOf } from '../../support/failures.ts';
import { openData } from '../../support/open-data.ts';
import { folderWith } from '../data/images/image-files.ts';

const table = { kind: 'table', path: null, train: null, test: null, labelsPerPeer: null };
const scenario = (data: object) => () => resolveScenario({ ...DATA_ONLY_SCENARIO, data: { kind: 'table', ...data } });

test.each<[string, string, () => unknown]>([
  ['data.path', 'in a scenario', scenario({ path: '' })],
  ['data.path', 'of spaces', scenario({ path: ' ' })],
  ['data.path', 'in a list', scenario({ path: ['a.csv', ''] })],
  ['data.testPath', 'in a scenario', scenario({ path: 'a.csv', testPath: '' })],
  ['data.path', 'in a manifest', () => openData('text', '')],
  ['--data', 'of a run', () => withDataPath(DATA_ONLY_SCENARIO, '')],
  ['--data', 'of an invited peer', () => withChosenData(table, { data: '' })],
])('an empty %s %s is refused', async (field, _, attempt) => {
  expect((await failureOf(attempt, 'CONFIG_INVALID')).failure).toMatchObject({ field, problem: 'the path is empty' });
});

test('a site without a peer is refused', async () => {
  const path = await folderWith({ 'a/rows.csv': '', 'b/rows.csv': '', 'c/rows.csv': '', 'shared/rows.csv': '' });
  const data = { ...table, shards: 'own', path, testPath: join(path, 'shared/rows.csv') } as const;
  expect(await privateDataFolders({ data, peers: 3 })).toEqual(['a', 'b', 'c'].map((site) => join(path, site)));
  await expect(privateDataFolders({ data, peers: 2 })).rejects.toThrow(`${join(path, 'c')} would not be read`);
});
