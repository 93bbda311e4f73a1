/** @module-tag slow */
import { mkdir, readFile, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Workplace } from '../end-to-end/workplace.ts';
import { CHECKOUT } from '../support/checkout.ts';
import { startShell } from '../support/shell.ts';
import { Journal } from './journal.ts';

const CONFIG = `
import { Journal } from ${JSON.stringify(join(CHECKOUT, 'test/run/journal.ts'))};
import { JournalReporter } from ${JSON.stringify(join(CHECKOUT, 'test/run/reporter.ts'))};

const reporter = new JournalReporter(new Journal('journal'), ['node'], false);
export default {
  test: { include: ['test/*.ts'], exclude: reporter.filesToSkip(), reporters: [reporter], globals: true, cache: false },
};`;

const FILES = {
  failing: "test('a', () => expect(1).toBe(2));",
  passing: "test('a', () => expect(1).toBe(1));",
  skipped: "test.skipIf(true)('a', () => {});",
  unloadable: "throw new Error('broken');",
};

const workplace = new Workplace();

/** Runs vitest, and returns the names of the files that it has loaded. */
async function runVitest(): Promise<string[]> {
  const log = await workplace.write('log', '');
  await startShell('node node_modules/vitest/vitest.mjs run', { cwd: workplace.folder }).ended;
  return (await readFile(log, 'utf8')).trim().split(' ').sort();
}

test('a resumed run repeats exactly the files that have not passed', async () => {
  await symlink(join(CHECKOUT, 'node_modules'), workplace.path('node_modules'), 'junction');
  await mkdir(workplace.path('test'));
  await workplace.write('vitest.config.mts', CONFIG);
  for (const [name, body] of Object.entries(FILES))
    await workplace.write(`test/${name}.test.ts`, `require('node:fs').appendFileSync('log', '${name} '); ${body}`);

  expect(await runVitest()).toEqual(Object.keys(FILES));
  const journal = new Journal(workplace.path('journal'));
  expect(
    journal
      .outcomes()
      .flatMap(({ failures }) => failures)
      .sort(),
  ).toEqual([expect.stringContaining('expected 1 to be 2'), expect.stringContaining('--allow-skips'), 'broken']);

  journal.keepPassed();
  expect(await runVitest()).toEqual(['failing', 'skipped', 'unloadable']);
});
