import { Command } from 'commander';
import { resolveScenario } from '../trainer/resolver/define-scenario.ts';
import { builtInNames, builtInSources, loadScenario } from '../trainer/resolver/load.ts';

export const listCommand = new Command('list').description('list the built-in scenarios').action(async () => {
  const names = await builtInNames();
  const width = Math.max(...names.map((name) => name.length));
  for (const name of names) {
    const { describe } = resolveScenario(await loadScenario(name));
    process.stdout.write(`${name.padEnd(width)}  ${describe}\n`);
  }
  // A program that reads the list expects one line per scenario.
  if (process.stdout.isTTY) process.stdout.write(`\nTo start from one, copy its file from ${builtInSources()}\n`);
});
