/** Spells the options that a message names as the loop's own language does. */
import { type Failure, isFailure, MurmurError } from '../../src/support/errors.ts';

const PYTHON_NAMES = new Map([
  ['maxSteps', 'max_steps'],
  ['batchSize', 'batch_size'],
  ['broadcastBuffers', 'broadcast_buffers'],
  ['keepBest', 'keep_best'],
  ['greaterIsBetter', 'greater_is_better'],
  ['groupSize', 'group_size'],
]);
const TYPESCRIPT_NAMES = new Map([...PYTHON_NAMES].map(([typescript, python]) => [python, typescript]));

/** Only whole words change, so that a path or a quoted name of the user's stays as it is. */
export function spelledFor(framework: string, text: string): string {
  if (framework !== 'typescript')
    return text.replace(/(?<=^| |options\.)\w+(?=[ ,:;]|$)/g, (word) => PYTHON_NAMES.get(word) ?? word);
  return text
    .replace(/(?<=^| )\w+(?=[ ,:;]|$)/g, (word) => TYPESCRIPT_NAMES.get(word) ?? word)
    .replace(/(?<=\bpass \w+)=/g, ': ');
}

export function failureSpelledFor(framework: string, failure: Failure): Failure {
  const texts = Object.entries(failure).filter(([key]) => ['field', 'problem', 'hint'].includes(key));
  const spelled = texts.map(([key, text]) => [key, text && spelledFor(framework, text)]);
  return { ...failure, ...Object.fromEntries(spelled) };
}

/** Throws an error again, for use in `catch`. */
export function throwSpelledFor(framework: string, error: unknown): never {
  if (!isFailure(error)) throw error;
  throw new MurmurError(failureSpelledFor(framework, error.failure), spelledFor(framework, error.message));
}
