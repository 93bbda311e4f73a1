import { copyFile, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { Hosts } from '../../runner/local/hosts.ts';
import { createSshKeys, LOGIN, sshCommand, startSshd } from '../end-to-end/sshd.ts';
import { Workplace } from '../end-to-end/workplace.ts';
import { CHECKOUT } from '../support/checkout.ts';
import { describeOnHosts } from '../support/hosts.ts';
import { shell } from '../support/shell.ts';
import { blocksOf, COMMANDS, README } from './readme.ts';

const workplace = new Workplace();

/** The folder stands in for a clone after `npm install`. */
beforeAll(async () => {
  await copyFile(join(CHECKOUT, 'package.json'), workplace.path('package.json'));
  await symlink(join(CHECKOUT, 'dist'), workplace.path('dist'), 'junction');
  await symlink(join(CHECKOUT, 'node_modules'), workplace.path('node_modules'), 'junction');
  await workplace.write('mixed.ts', blocksOf('ts')[0]!);
});

const prefix = () => workplace.path('prefix');
const path = `${dirname(process.execPath)}:${process.env['PATH']}`;
let installation: Promise<unknown> | undefined;

/** Runs a command after the README's command that installs `murmur`. */
async function withMurmur(command: string): Promise<string> {
  const cwd = workplace.folder;
  installation ??= shell(COMMANDS.install, { cwd, env: { npm_config_prefix: prefix() } });
  await installation;
  return shell(command, { cwd, env: { PATH: `${prefix()}/bin:${path}` } });
}

function expectTargetReached(output: string, percent: number): void {
  expect(output).toMatch(new RegExp(`^time to target .* to ${percent}.00 % accuracy$`, 'm'));
  expect(output).toMatch(/^shared weights +equal on all peers$/m);
}

test('the README has no command that these tests do not know', () => {
  const lines = [...blocksOf('sh'), ...blocksOf('')].flatMap((block) => block.split('\n'));
  expect(lines).toEqual(Object.values(COMMANDS));
});

test('npm start reaches its target, and prints the lines that the README shows', { tags: 'slow' }, async () => {
  const output = await shell(COMMANDS.start.replace('npm install && ', ''), { cwd: workplace.folder });
  expectTargetReached(output, 95);
  expect(output).toMatch(/^relayed +[1-9]\d\.\d+ % of the updates/m);
  expect(output).toMatch(/^backend +(native|wasm)$/m);
  const labelsOf = (text: string) => text.split('\n').map((line) => line.split('  ')[0]);
  expect(labelsOf(output)).toEqual(expect.arrayContaining(labelsOf(blocksOf('text')[0]!)));
});

test('the scenario prints the scores and sizes that the README shows, and repeats to the bit', {
  tags: 'slow',
}, async () => {
  const output = await withMurmur(COMMANDS.run);
  expectTargetReached(output, 90);
  expect(output).toContain(blocksOf('text')[1]);
  await withMurmur(COMMANDS.repeat);
  expect(await withMurmur(COMMANDS.cmp)).toBe('');
});

test('the comparison prints the times that the README quotes', { tags: 'slow' }, async () => {
  const output = await withMurmur(COMMANDS.compare);
  const secondsOf = (system: string) =>
    Number(new RegExp(`^${system} \\(dense\\) +([\\d.]+) s`, 'm').exec(output)?.[1]).toFixed(1);
  expect(README).toContain(
    `in ${secondsOf('adaptive')} s on three peers, and in ${secondsOf('one-machine')} s on one machine`,
  );
});

describeOnHosts('with the installed command', () => {
  test('the scenario reaches its target on three hosts that have only Node', async () => {
    const addresses = { a: ['10.0.0.2'], b: ['10.0.0.3'], c: ['10.0.0.4'] };
    const hosts = await Hosts.start({ launcher: ['10.0.0.1'], ...addresses });
    onTestFinished(() => hosts.close());
    await withMurmur('murmur --version');

    const cache = workplace.path('hosts-cache');
    await createSshKeys(workplace);
    const login = `export PATH='${path}' XDG_CACHE_HOME=${cache}; ${LOGIN}`;
    for (const host of Object.keys(addresses)) await startSshd(workplace, hosts, host, workplace.folder, login);
    // This stands in for the user's ~/.ssh/config.
    const ssh = `#!/bin/sh\nPATH='${path}' exec ${sshCommand(workplace, hosts)} -p 2222 "$@"\n`;
    await writeFile(`${prefix()}/bin/ssh`, ssh, { mode: 0o755 });
    await workplace.write('hosts', Object.values(addresses).join('\n'));

    const output = await withMurmur(COMMANDS.launch);
    expect(output).toContain('installing this version of murmur');
    expectTargetReached(output, 90);
  });
});
