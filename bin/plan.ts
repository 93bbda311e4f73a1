import { basename, resolve } from 'node:path';
import { Command } from 'commander';
import { formatQuantity } from '../src/support/format.ts';
import { printable } from '../src/support/printable.ts';
import { scenarioOf } from '../trainer/run/scenario-of.ts';
import { writePlan } from '../trainer/run/write-plan.ts';
import { printNotice } from './output.ts';
import { type ScenarioFlags, takesScenario } from './scenario-flags.ts';

export const planCommand = takesScenario(
  new Command('plan').description("write a scenario's manifest, which peers on any machine can start from"),
)
  .option('--out <file>', 'manifest file to write; initial weights are written next to it', 'manifest.json')
  .option('--key <file>', 'file for the secret key that peers need to join; created if it does not exist')
  .action(async (nameOrFile: string, { out, key, ...flags }: ScenarioFlags & { out: string; key?: string }) => {
    const plan = await writePlan(await scenarioOf(nameOrFile, flags), { out, key, source: nameOrFile }, printNotice);
    for (const note of plan.notes) process.stderr.write(`data: ${printable(note)}\n`);
    const print = (line: string) => process.stdout.write(`${printable(line)}\n`);
    print(`wrote ${out}: ${plan.name} for ${formatQuantity(plan.peers, 'peer')}`);
    if (plan.startFile !== null) print(`wrote ${plan.startFile}: the initial weights; copy them with the manifest`);
    if (plan.methodsFile !== null)
      print(`wrote ${plan.methodsFile}: the scenario's own methods; copy them with the manifest`);
    if (key !== undefined) {
      const action = plan.isNewKey ? 'wrote a new key to' : 'kept the existing key in';
      print(`${action} ${key}: pass it to every peer with --key, and keep it secret`);
    }
    if (plan.backupFile !== null) print(`backed up the previous ${basename(resolve(out))} as ${plan.backupFile}`);
  });
