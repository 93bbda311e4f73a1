import { expect, test } from 'vitest';
import { loopOptionsSchema } from '../../../loop/process/loop-options.ts';
import { spelledFor } from '../../../loop/sidecar/option-spelling.ts';

test.each(Object.keys(loopOptionsSchema.shape).filter((name) => /[A-Z]/.test(name)))(
  '%s has both spellings',
  (name) => {
    const python = name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
    expect(spelledFor('torch', `options.${name}: omit ${name}`)).toBe(`options.${python}: omit ${python}`);
    expect(spelledFor('typescript', `${python}: omit ${python}`)).toBe(`${name}: omit ${name}`);
  },
);

test("a keyword argument becomes a property, and the user's own names stay", () => {
  expect(spelledFor('typescript', 'raise max_steps or pass step=9')).toBe('raise maxSteps or pass step: 9');
  const own = 'options.max_steps: runs/batch_size has no "keep_best"';
  expect(spelledFor('typescript', own)).toBe(own);
});
