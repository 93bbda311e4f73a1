import { Command } from 'commander';
import { listStorage, removeItems, type StoredItem } from '../../runner/ssh/host-storage.ts';
import { RemoteHost } from '../../runner/ssh/remote-host.ts';
import { configError } from '../../src/support/errors.ts';
import { formatBytes } from '../../src/support/format.ts';
import { printable } from '../../src/support/printable.ts';
import { exitStatus } from '../exit-status.ts';
import { columns, printNotice } from '../output.ts';
import { type ConnectionFlags, readHosts, takesConnections } from './flags.ts';

export const cleanCommand = takesConnections(
  new Command('clean')
    .description('list the runs and packages that launches have left on ssh hosts, or remove some')
    .argument('[names...]', 'the runs and packages to remove for good, by their names in the list'),
)
  .option('--json', 'print the list as JSON')
  .action(async (names: string[], flags: ConnectionFlags & { json?: boolean }) => {
    const hosts = [...new Set(await readHosts(flags))].map((name) => new RemoteHost(name, flags.ssh, flags.timeout));
    const report = ({ message }: Error) => {
      printNotice(message);
      process.exitCode = exitStatus.failed;
      return [];
    };
    const stored = (await Promise.all(hosts.map((host) => listStorage(host).catch(report)))).flat();
    const items = names.length === 0 ? stored : itemsNamed(stored, names);
    // Hosts may share their folders, so one removes after the other.
    for (const host of names.length === 0 ? [] : hosts) {
      const own = items.filter((item) => item.host === host.name);
      if (own.length > 0) await removeItems(host, own);
    }
    if (flags.json) process.stdout.write(`${JSON.stringify(items)}\n`);
    else if (names.length === 0) printList(items);
    else for (const { host, path, bytes } of items) printNotice(`removed ${path} on ${host} (${formatBytes(bytes)})`);
  });

/** Throws CONFIG_INVALID unless all of them can be removed. */
function itemsNamed(stored: readonly StoredItem[], names: readonly string[]): StoredItem[] {
  return [...new Set(names)].flatMap((given) => {
    // A shell completes a run's name to its folder.
    const name = given.replace(/\/+$/, '').split('/').at(-1);
    const found = stored.filter((item) => item.name === name);
    if (found.length === 0) throw configError('names', `no host has ${given}`, 'omit the names to see the list');
    const running = found.find(({ state }) => state === 'running');
    if (running !== undefined)
      throw configError(
        'names',
        `${given} may be in use on ${running.host}`,
        'first end the run there with murmur stop',
      );
    return found;
  });
}

function printList(items: readonly StoredItem[]): void {
  if (items.length === 0) {
    printNotice('found no runs or packages');
    return;
  }
  const header = ['host', 'kind', 'name', 'state', 'size', 'folder'];
  const rows = items.map(({ host, kind, name, state, bytes, path }) => [
    host,
    kind,
    name,
    state,
    formatBytes(bytes),
    path,
  ]);
  const lines = columns([header, ...rows], header.toSpliced(4, 1));
  process.stdout.write(`${lines.map((line) => printable(line.trimEnd())).join('\n')}\n`);
  printNotice('to remove some, repeat this command with their names; murmur fetch first gets the results of a run');
}
