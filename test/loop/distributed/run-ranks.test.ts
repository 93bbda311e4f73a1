import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { runRanks } from '../../../loop/distributed/run-ranks.ts';
import { NO_OUTPUT } from '../../../loop/script/script-run.ts';
import { resolveScriptScenario } from '../../../loop/script/script-scenario.ts';

const WAIT = 'setInterval(() => {}, 1000)';

async function run(code: string, timeoutSeconds = 300) {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'murmur-ranks-'));
  const command = [process.execPath, '--eval', code];
  const scenario = resolveScriptScenario({
    command,
    peers: 2,
    strategy: 'distributed',
    simulation: { timeoutSeconds },
  });
  const components = { output: NO_OUTPUT, notify() {}, signal: new AbortController().signal };
  const outputFileOf = (index: number) => join(folder.path, `${index}.log`);
  return await runRanks(components, { ...scenario, outputFileOf }, folder.path);
}

test('a rank that fails ends the others, and its error is shown', async () => {
  const fail = 'console.error("[rank1]: ValueError: wrong shape\\nexiting"); process.exitCode = 3';
  await expect(run(`if (process.env.RANK === '1') { ${fail} } else ${WAIT}`)).rejects.toThrow(
    '[1]: exited with status 3: ValueError: wrong shape',
  );
});

test('a script without a process group is refused', async () => {
  await expect(run('')).rejects.toThrow('without calling torch.distributed.init_process_group');
});

test('ranks that report nothing count as hung', async () => {
  await expect(run(WAIT, 0.1)).rejects.toThrow('check that all ranks call the same operations');
});
