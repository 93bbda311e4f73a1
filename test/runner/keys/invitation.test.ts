import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, expect, test } from 'vitest';
import { formatInvitation, readInvitation, redactInvitations } from '../../../runner/keys/invitation.ts';

const invitation = {
  key: Buffer.alloc(32, 1),
  digest: 'ab'.repeat(32),
  peers: 3,
  join: ['/dns4/node0/tcp/4001'],
  relays: ['/ip4/203.0.113.1/tcp/4001'],
};
const text = formatInvitation(invitation);
const folder = await mkdtemp(join(tmpdir(), 'murmur-invitation-'));
afterAll(() => rm(folder, { recursive: true }));

test('an invitation of version 1 can still be read', async () => {
  const released = await readFile(new URL('../../released/invitation-1/invitation.txt', import.meta.url), 'utf8');
  expect(await readInvitation(released, 'invitation')).toEqual(invitation);
});

test('an invitation of version 2 is read until it expires', async () => {
  const file = fileURLToPath(new URL('../../released/invitation-2/invitation.txt', import.meta.url));
  const expiresAt = Date.UTC(2030, 0, 1) / 1000;
  const at = (seconds: number) => ({ nowMs: () => 1000 * seconds });
  expect(await readInvitation(file, 'invitation', at(expiresAt - 1))).toEqual({ ...invitation, expiresAt });
  await expect(readInvitation(file, 'invitation', at(expiresAt))).rejects.toThrow(
    'invitation: expired at 2030-01-01T00:00:00Z; ask for a new invitation',
  );
});

test.each([
  ['as printed', `${text}\n`],
  ['in quotes', `"${text}"`],
  ['with Windows line ends and a byte order mark', `\ufeff${text}\r\n`],
  ['in UTF-16, as PowerShell redirects it', Buffer.from(`\ufeff${text}\r\n`, 'utf16le')],
  ['in a quoted mail', `Hi,\n> ${text.replace(/.{60}/g, '$&\n> ')}\n> See you\n`],
  ['as an environment file', `MURMUR_INVITE=${text}\n`],
])('an invitation is read from a file %s', async (_name, content) => {
  await writeFile(join(folder, 'invitation'), content);
  expect(await readInvitation(join(folder, 'invitation'), 'invitation')).toEqual({
    ...invitation,
    expiresAt: 2 ** 32 - 1,
  });
});

test.each([
  [text.slice(0, -5), 'incomplete or mistyped'],
  [`${text.slice(0, 30)}A${text.slice(30)}`, 'incomplete or mistyped'],
  [text.slice(3), 'neither an invitation nor a readable file'],
  [text.replace('murmur2', 'murmur3'), 'newer version'],
])('a damaged invitation is refused without being quoted: %#', async (damaged, problem) => {
  const { message } = await readInvitation(damaged, 'invitation').catch((error) => error);
  expect(message).toContain(problem);
  expect(message).not.toContain(text.slice(10, 25));
});

test('an invitation is hidden in any other message', () => {
  expect(redactInvitations(`unknown command '${text}'`)).toBe("unknown command '<invitation>'");
});
