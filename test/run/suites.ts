import { readdirSync, readFileSync } from 'node:fs';

/** A test belongs to the suite of the first of these tags that it has, or else to `core`. */
export const TAGS = [
  { name: 'webgpu', description: 'Needs `murmur setup webgpu`.' },
  { name: 'long', description: 'Slow tests of the built-in trainer.' },
  { name: 'integration', description: 'Needs root, system packages or data sets, or is a slow test of the engine.' },
];
export const SUITES = ['core', ...TAGS.map(({ name }) => name)];

/** The suites that `npm test` has passed on to vitest. Null if vitest was started directly, and runs all. */
export const SELECTED = process.env['TEST_SUITES']?.split(',') ?? null;

export function suiteOf(tags: readonly string[]): string {
  return TAGS.find(({ name }) => tags.includes(name))?.name ?? 'core';
}

export function tagsFilterOf(suites: readonly string[]): string {
  const names = TAGS.map(({ name }) => name);
  const without = (tags: readonly string[]) => tags.map((tag) => `!${tag}`);
  const termsOf = (suite: string) =>
    suite === 'core' ? without(names) : [suite, ...without(names.slice(0, names.indexOf(suite)))];
  return suites.map((suite) => `(${termsOf(suite).join(' && ')})`).join(' || ');
}

/** Returns the files that have no test of these suites. Vitest would import each of them to find that out. */
export function filesOutside(suites: readonly string[]): string[] {
  const hasTests = (source: string) => {
    const whole = /@module-tag (\w+)/.exec(source)?.[1] ?? 'core';
    // These helpers tag the tests that they declare.
    const tagsOthers = /both-exchanges\.ts|describeOnHosts/.test(source);
    return tagsOthers || suites.some((suite) => suite === whole || new RegExp(`tags:.*'${suite}'`).test(source));
  };
  return readdirSync('test', { recursive: true, encoding: 'utf8' })
    .map((path) => `test/${path.replaceAll('\\', '/')}`)
    .filter((path) => path.endsWith('.test.ts') && !hasTests(readFileSync(path, 'utf8')));
}
