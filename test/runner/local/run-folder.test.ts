/** @module-tag root */
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { RunFolder } from '../../../runner/local/run-folder.ts';
import { onSmallDisk } from '../../support/small-disk.ts';

test('a disk that the log has filled takes the summary; what is missing is named with its folder', async ({ skip }) => {
  await onSmallDisk(skip, 2 << 20, async (disk) => {
    const folder = await RunFolder.create(disk.path, 'run');
    await disk.fill(20_000);
    const troubles: string[] = [];
    folder.onWriteError = ({ message }) => troubles.push(message);
    for (let event = 0; event < 1000; event++) folder.log({ event, text: 'x'.repeat(100) });
    await folder.close();
    expect(troubles).toHaveLength(1);
    expect(troubles[0]).toMatch(/cannot write \S+events.jsonl \(ENOSPC\); free up disk space in \S+run,/);
    expect(folder.missing?.message).toMatch(/events.jsonl is incomplete/);
    await folder.tryWrite('summary.json', '{}');
    await folder.tryWrite('report.html', new Uint8Array(4 << 20));
    expect((await readdir(folder.path)).sort()).toEqual(['events.jsonl', 'summary.json']);
    const lines = (await readFile(join(folder.path, 'events.jsonl'), 'utf8')).trimEnd().split('\n');
    expect(lines.map((line) => JSON.parse(line).event)).toEqual(lines.map((_, event) => event));
  });
});

test('a disk without room for a run is refused before it, and is left as it was', async ({ skip }) => {
  await onSmallDisk(skip, 256 << 10, async ({ path }) => {
    await expect(RunFolder.create(path, 'run')).rejects.toMatchObject({
      failure: { code: 'CONFIG_INVALID', field: '--out', problem: expect.stringContaining('ENOSPC') },
    });
    expect(await readdir(path)).toEqual([]);
  });
});
