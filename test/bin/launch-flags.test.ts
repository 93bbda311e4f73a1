import { expect, test } from 'vitest';
import { repeatableArguments, variablesOf } from '../../bin/launch/flags.ts';

test('the stored arguments of a launch have no values of variables, and no earlier run', () => {
  const args = 'launch --resume old --env A=secret --env=B=secret --env C --resume=older -- train --env D=1';
  expect(repeatableArguments(args.split(' ')).join(' ')).toBe('launch --env A --env B --env C -- train --env D=1');
});

test.each([
  ['my-token=secret', /expected NAME or NAME=VALUE/],
  ['MURMUR_TEST_UNSET', /is not set here/],
])('--env %s is refused without quoting a value', (text, message) => {
  expect(() => variablesOf([text])).toThrow(message);
  expect(() => variablesOf([text])).not.toThrow('secret');
});
