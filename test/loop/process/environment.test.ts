import { homedir } from 'node:os';
import { expect, test } from 'vitest';
import { resolveLoopOptions, warningsAboutVariables } from '../../../loop/process/loop-options.ts';
import { formatInvitation } from '../../../runner/keys/invitation.ts';
import { readRunKey } from '../../../runner/keys/run-key.ts';

const KEY = 'ab'.repeat(32);
const INVITATION = formatInvitation({ key: Buffer.from(KEY, 'hex'), digest: null, peers: 2, join: [], relays: [] });

test('variables may keep their quotes, and paths may begin with a tilde', () => {
  const options = resolveLoopOptions({ key: '~/key' }, { MURMUR_PEERS: '"3"', MURMUR_STATE: "'~/state'" }, false);
  expect(options).toMatchObject({ peers: 3, key: `${homedir()}/key`, state: `${homedir()}/state` });
});

test.each([
  ['MURMUR_PEER', 'did you mean MURMUR_PEERS?'],
  ['MURMUR_KEY_FILE', 'did you mean MURMUR_KEY?'],
  ['MURMUR_INVITATION', 'did you mean MURMUR_INVITE?'],
  ['MURMUR_MAX_STEPS', 'pass the setting as an argument of join'],
])('%s gets a warning', (name, hint) => {
  expect(warningsAboutVariables({ [name]: KEY, MURMUR_KEY: KEY, PATH: '' })).toEqual([
    `ignoring the unknown variable ${name}; ${hint}`,
  ]);
});

test.each([KEY, INVITATION])('a secret in the wrong place is not quoted (%#)', async (secret) => {
  const attempts = [
    () => readRunKey(secret),
    async () => resolveLoopOptions({ join: [secret] }, {}, false),
    async () => resolveLoopOptions({}, { MURMUR_PEERS: secret }, false),
  ];
  for (const attempt of attempts) {
    const message = expect.not.stringContaining(secret.slice(10, 30));
    await expect(attempt()).rejects.toMatchObject({ code: 'CONFIG_INVALID', message });
  }
});
