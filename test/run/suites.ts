import { readdirSync, readFileSync } from 'node:fs';

/** What each suite needs. A test belongs to the last suite that it has a tag or a pytest marker for. */
export const NEEDS = {
  node: 'only Node',
  slow: 'only Node, and more time',
  datasets: 'MNIST, CIFAR-10 and Tiny Shakespeare in MURMUR_DATASETS',
  native: 'a C++ compiler; installs TensorFlow',
  webgpu: 'a Vulkan driver; installs Dawn',
  python: 'Python 3.14 or later; installs PyTorch',
  frameworks: 'Python; also installs JAX, MLX, Keras, Transformers and others',
  gpu: 'what `frameworks` and `webgpu` need; it uses CUDA if there is a GPU',
  registries: 'Python, a C++ compiler, git, and access to npm and PyPI',
  root: 'root on Linux, the packages of .ci/install-packages, Python and the data sets',
} as const;

export type Suite = keyof typeof NEEDS;
export const SUITES = Object.keys(NEEDS) as Suite[];
/** A test without a tag is in `node`. */
export const TAGS = SUITES.slice(1);

/** The suites that `npm test` has passed on to vitest. Null if vitest was started directly, and runs all. */
export const SELECTED = (process.env['TEST_SUITES']?.split(',') ?? null) as Suite[] | null;

/** The helpers that tag the tests which they declare. */
const TAGGING_HELPERS: Partial<Record<Suite, string>> = {
  slow: 'describeBothExchanges',
  native: 'support/backends.ts',
  webgpu: 'support/backends.ts',
  root: 'describeOnHosts',
};

export function suiteOf(tags: readonly string[]): Suite {
  return TAGS.findLast((tag) => tags.includes(tag)) ?? 'node';
}

/**
 * Returns an expression that selects these suites, in the syntax of both vitest's tag filters and pytest's markers.
 *
 * @param untagged The suite of the tests without a tag.
 */
export function filterOf(suites: readonly Suite[], untagged: Suite): string {
  const termsOf = (suite: Suite) => [
    ...(suite === untagged ? [] : [suite]),
    ...SUITES.slice(SUITES.indexOf(suite) + 1).map((later) => `not ${later}`),
  ];
  return suites.map((suite) => `(${termsOf(suite).join(' and ')})`).join(' or ');
}

/** Returns the suites that a file may have tests of. Vitest would import the file to find that out. */
export function suitesIn(file: string): Suite[] {
  const source = readFileSync(file, 'utf8');
  const first = suiteOf([...source.matchAll(/@module-tag (\w+)/g)].map(([, tag]) => tag!));
  const isMentioned = (suite: Suite) =>
    new RegExp(`tags:.*'${suite}'`).test(source) ||
    (suite in TAGGING_HELPERS && source.includes(TAGGING_HELPERS[suite]!));
  return [first, ...SUITES.slice(SUITES.indexOf(first) + 1).filter(isMentioned)];
}

export function testFiles(): string[] {
  return readdirSync('test', { recursive: true, encoding: 'utf8' })
    .map((path) => `test/${path.replaceAll('\\', '/')}`)
    .filter((path) => path.endsWith('.test.ts'));
}
