/** @module-tag slow */
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { findNodeBeside, quoted, remotePath } from '../../../runner/launch/shell-words.ts';
import { AgentFolder } from '../../../runner/ssh/agent-folder.ts';
import { RemoteHost } from '../../../runner/ssh/remote-host.ts';
import { failureOf } from '../../support/failures.ts';

const model = randomBytes(300_000);
const files = new Map([
  ['key', Buffer.from('secret')],
  ['model', model],
]);
const SAVE = 'mkdir replicas; cp model replicas/0.mur';
const LOGIN = 'sh -c "$4"';

let home: string;
let remote: string;
let target: string;

beforeEach(async () => {
  home = await mkdtemp(join(tmpdir(), 'murmur-remote-'));
  remote = join(home, "it's a \\ state!", 'murmuration/runs/run');
  target = join(home, '0.mur');
});
afterEach(() => rm(home, { recursive: true }));

/** Uses `script` as a fake ssh. It runs locally and gets the remote command as `$4`. */
function loginWith(script: string): Promise<void> {
  const exports = `export HOME=${quoted(home)} XDG_STATE_HOME=${quoted(join(remote, '../../..'))}`;
  return writeFile(join(home, 'login'), `${exports}\n${script}\n`);
}

async function upload(script: string): Promise<AgentFolder> {
  await loginWith(script);
  return AgentFolder.create(new RemoteHost('node1', `sh ${home}/login`, 3), 'run', files);
}

async function outputOf({ host, path }: AgentFolder, command: string): Promise<string[]> {
  const lines: string[] = [];
  const script = `cd ${quoted(path)}; { ${command}; } | relay output;`;
  await host.run(script, ({ payload }) => void lines.push(payload));
  return lines;
}

const fetchModel = (folder: AgentFolder) => folder.fetch(new Map([['replicas/0.mur', target]]));

async function expectRoundTrip(script: string): Promise<void> {
  const folder = await upload(script);
  const word = `a 'b' "c" \\\\ \\ !! $d \`e\` é`;
  expect(await outputOf(folder, `${SAVE}; printf "%s\\n" ${quoted(word)} "$(cat key)"`)).toEqual([word, 'secret']);
  await fetchModel(folder);
  expect(model.equals(await readFile(target))).toBe(true);
  await folder.release(null, false);
  expect(existsSync(remote)).toBe(false);
}

for (const shell of ['dash', 'bash', 'zsh', 'tcsh', 'csh', 'fish']) {
  const isInstalled = spawnSync(shell, ['-c', 'exit 0']).status === 0;
  test.runIf(isInstalled)(`files and lines arrive intact under ${shell}`, { tags: 'root' }, () =>
    expectRoundTrip(`${shell} -c "$4"`),
  );
}

test.each([
  ['prints a greeting', `echo Welcome; ${LOGIN}`],
  ['prints no final newline', `printf Welcome; printf Hello >&2; ${LOGIN}; printf Goodbye; printf Goodbye >&2`],
  ['prints megabytes of binary data', `head -c 3000000 /dev/urandom; ${LOGIN}; head -c 100000 /dev/urandom`],
  ['echoes the command', `echo "$4"; ${LOGIN}`],
  ['prints from a background job', `while printf tick; do sleep 0.001; done & ${LOGIN}; kill $!`],
  ['reads a line', `read answer; ${LOGIN}`],
  ['hides the exit status', `${LOGIN}; exit 1`],
])('files and lines arrive intact if the login shell %s', (_, script) => expectRoundTrip(script));

test.each([
  ['altered', `${LOGIN} | sed -u '9y/ABCD/BCDA/'`, /different SHA-256/],
  ['short of a line', `${LOGIN} | sed -u 9d`, /299280 of 300000 bytes arrived/],
  ['cut off', `${LOGIN} | sed -u 9q`, /connection was lost/],
  ['refused', 'echo Connection refused >&2; exit 255', /Connection refused/],
])('a model whose transfer is %s stays on its host, and no copy appears', async (_, script, problem) => {
  const folder = await upload(LOGIN);
  await outputOf(folder, `${SAVE}; true`);
  await loginWith(script);
  await expect(fetchModel(folder)).rejects.toThrow(problem);
  expect(model.equals(await readFile(join(remote, 'replicas/0.mur')))).toBe(true);
  expect((await readdir(home)).filter((name) => name.startsWith('0.mur'))).toEqual([]);
});

test('a connection that is dropped before the script begins is tried again', async () => {
  const dropping =
    '[ -e "$HOME/dropped" ] || { touch "$HOME/dropped"; echo Connection closed by UNKNOWN port 65535 >&2; exit 255; }';
  await expectRoundTrip(`${dropping}; ${LOGIN}`);
});

test.each([
  ['file', SAVE],
  ['link', 'mkdir replicas; ln -s model replicas/0.mur'],
])('a %s that differs from the local file is fetched again, and the local file is kept', async (_, save) => {
  const folder = await upload(LOGIN);
  await outputOf(folder, `${save}; true`);
  await writeFile(join(home, 'model'), model);
  await writeFile(target, 'an earlier model');
  await fetchModel(folder);
  await fetchModel(folder);
  expect(model.equals(await readFile(target))).toBe(true);
  const backups = (await readdir(home)).filter((name) => name.startsWith('0-'));
  expect(await Promise.all(backups.map((name) => readFile(join(home, name), 'utf8')))).toEqual(['an earlier model']);
});

test('a damaged upload is refused and removed', async () => {
  const { message } = await failureOf(upload(`dd bs=1 count=1000 2>/dev/null | ${LOGIN}`), 'PEER_FAILED');
  expect(message).toMatch(/did not arrive intact/);
  expect(existsSync(remote)).toBe(false);
});

test("a failed script's own message is reported, not the login shell's", async () => {
  const { host } = await upload(`${LOGIN}; echo Goodbye >&2`);
  await expect(host.run('echo diverged >&2; exit 1;')).rejects.toThrow('peer on node1: diverged;');
});

test('a folder that a later launch has taken over is not released', async () => {
  const folder = await upload(LOGIN);
  await writeFile(join(remote, 'job.json'), '{"journal":"later.journal"}');
  await folder.release('earlier.journal', false);
  expect(existsSync(remote)).toBe(true);
  await folder.release('later.journal', false);
  expect(existsSync(remote)).toBe(false);
});

test('a relative path starts at the home folder', async () => {
  const paths = ['my data', '~/data', '/data'].map(remotePath).join(' ');
  const lines = await outputOf(await upload(LOGIN), `printf "%s\\n" ${paths}`);
  expect(lines).toEqual([`${home}/my data`, `${home}/data`, '/data']);
});

test('node is found beside the murmur command', async () => {
  const bin = join(home, 'my bin');
  await mkdir(bin);
  await symlink(process.execPath, join(bin, 'node'));
  await writeFile(join(bin, 'murmur'), '#!/usr/bin/env node\nconsole.log(process.env.PATH)', { mode: 0o755 });
  const command = 'nice ~/"my bin"/murmur';
  const folder = await upload(`PATH=/nonexistent /bin/${LOGIN}`);
  const [path] = await outputOf(folder, `${findNodeBeside(command)} ${command}`);
  expect(path!.split(':')[0]).toBe(bin);
});

test('a failed second upload keeps the files and checkpoints of the first', async () => {
  await upload(LOGIN);
  await writeFile(join(remote, 'checkpoint'), '');
  await expect(upload(`head -c 100000 | ${LOGIN}`)).rejects.toThrow(/model did not arrive intact/);
  expect((await readdir(remote)).sort()).toEqual(['checkpoint', 'key', 'model']);
  expect(model.equals(await readFile(join(remote, 'model')))).toBe(true);
});
