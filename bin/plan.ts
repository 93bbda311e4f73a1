import { basename, dirname, join, resolve } from 'node:path';
import { Command } from 'commander';
import { manifestOf, requireData } from '../scenarios/manifest.ts';
import { startFileOf } from '../scenarios/start.ts';
import { isDownloaded } from '../src/data/load.ts';
import { withStoredNames } from '../src/former-names.ts';
import { printable } from '../src/support/printable.ts';
import { keepFormer, writeFileAt, writeStart } from './plan-files.ts';
import { makeKey } from './run-key.ts';
import { type ScenarioFlags, scenarioOf, takesScenario } from './scenario-flags.ts';

export const planCommand = takesScenario(
  new Command('plan').description('write the manifest of a scenario, with which peers on any machines are started'),
)
  .option('--out <file>', 'the file to write; starting weights go beside it', 'manifest.json')
  .option('--key <file>', 'file for the key of the run, without which nobody takes part; made where there is none')
  .action(async (nameOrFile: string, { out, key, ...flags }: ScenarioFlags & { out: string; key?: string }) => {
    const scenario = await scenarioOf(nameOrFile, flags);
    const startFile = await startFileOf(scenario, process.cwd());
    const manifest = await manifestOf(scenario, process.cwd(), startFile);
    // What is to be downloaded each peer downloads where it runs.
    const notes = isDownloaded(manifest.data) ? [] : await requireData(manifest);
    for (const note of notes) process.stderr.write(`data: ${printable(note)}\n`);
    const start = startFile && { ...manifest.start!, path: await writeStart(dirname(out), startFile) };
    const text = Buffer.from(`${JSON.stringify(withStoredNames({ ...manifest, start }), null, 2)}\n`);
    const former = await keepFormer(out, text);
    await writeFileAt(out, text);
    process.stdout.write(`${manifest.name} for ${manifest.peers} peers is in ${printable(out)}\n`);
    if (start !== null) process.stdout.write(`they start from ${join(dirname(out), start.path)}: copy both\n`);
    if (key !== undefined) {
      const made = (await makeKey(key)) ? 'their key is in' : 'their key is the one that was in';
      process.stdout.write(`${made} ${key}: give it to every peer with --key, and to nobody else\n`);
    }
    if (former !== null) process.stdout.write(`the ${basename(resolve(out))} that was there is now ${former}\n`);
  });
