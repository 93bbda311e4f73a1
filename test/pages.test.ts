import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import ignore from 'ignore';
import { expect, test } from 'vitest';

const checkout = fileURLToPath(new URL('..', import.meta.url));
const folders = [
  'docs',
  'deploy',
  'bin',
  'loop',
  'peer',
  'trainer',
  'protocols',
  'scenarios',
  'src',
  'runner',
  'api',
  'examples',
  'benchmarks',
];

const read = (path: string) => readFileSync(join(checkout, path), 'utf8');
const below = (folder: string) =>
  readdirSync(join(checkout, folder), { recursive: true, encoding: 'utf8' }).map((path) => join(folder, path));

const pages = [...readdirSync(checkout), ...folders.flatMap(below)].filter((path) => path.endsWith('.md'));

/** Returns a page without its code blocks. */
const prose = (page: string) => read(page).replaceAll(/^```.*?^```/gms, '');

/** Returns the anchors that GitHub generates for a page's headings. */
function anchorsOf(page: string): string[] {
  return [...prose(page).matchAll(/^#+ (.*)$/gm)].map(([, heading]) =>
    heading!
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-'),
  );
}

/** Returns a page's links to files of this project, with paths from the root. */
function linksOf(page: string): { target: string; anchor: string | undefined }[] {
  const links = [...prose(page).matchAll(/\]\((?!https?:)([^)\s]+)\)/g)].map(([, link]) => link!.split('#'));
  return links.map(([path, anchor]) => ({ target: path === '' ? page : join(dirname(page), path!), anchor }));
}

/** npm reads `files` as patterns in the syntax of .gitignore, and adds the README by itself. */
const packageFiles: string[] = JSON.parse(read('package.json')).files;
const shipped = ignore().add([...packageFiles, 'README.md'].map((pattern) => pattern.replace(/^!?/, '$&/')));
const isShipped = (path: string) => shipped.ignores(path);

const isForUsers = (page: string) => /^(README\.md|docs\W|examples\W)/.test(page);

test('no command to copy from a page, and no text of the product, runs another package called murmur', () => {
  const files = [...pages, ...folders.flatMap(below).filter((path) => /\.(ts|sh|ya?ml)$/.test(path))];
  const offenders = files.filter((path) => {
    const text = read(path);
    // Prose may mention `npx murmur` to warn against it.
    const commands = path.endsWith('.md') ? (text.match(/^```.*?^```/gms) ?? []).join('\n') : text;
    return commands.includes('npx murmur');
  });
  expect(offenders).toEqual([]);
});

test.each(pages)('every link of %s leads to a page and a heading', (page) => {
  const dead = linksOf(page).filter(
    ({ target, anchor }) =>
      !existsSync(join(checkout, target)) || (anchor !== undefined && !anchorsOf(target).includes(anchor)),
  );
  expect(dead).toEqual([]);
});

test.each(pages.filter(isShipped))('every link of %s works in the installed package', (page) => {
  expect(linksOf(page).filter(({ target }) => !isShipped(target))).toEqual([]);
});

test.each(pages.filter(isForUsers))('%s links to no README of a source folder', (page) => {
  const readmes = linksOf(page).filter(({ target }) => target.endsWith('README.md') && !isForUsers(target));
  // The benchmarks' README is no description of code: it has further measurements.
  expect(readmes.filter(({ target }) => dirname(target) !== 'benchmarks')).toEqual([]);
});

test('the index lists every page of the manual', () => {
  const index = join('docs', 'README.md');
  const listed = [index, ...linksOf(index).map(({ target }) => target)];
  expect(pages.filter((page) => page.startsWith('docs') && !listed.includes(page))).toEqual([]);
});

test.each(pages)('every file that %s names is there', (page) => {
  const named = [...prose(page).matchAll(/`([\w-]+\/[\w./-]+)`/g)].map(([, path]) => path!);
  const ours = named.filter((path) => [...folders, 'test'].includes(path.split('/')[0]!));
  expect(ours.filter((path) => !existsSync(join(checkout, path)))).toEqual([]);
});

/** Stands in for the CSV file that the examples read. */
const table = [
  'alcohol,ash,class',
  ...Array.from({ length: 40 }, (_, i) => `${11 + (i % 7)}.5,${i % 3}.25,${i % 2}`),
].join('\n');

test('every scenario script on a page resolves to a manifest', { tags: 'slow' }, async () => {
  const scripts = pages
    .flatMap((page) => [...read(page).matchAll(/^```ts\n(import .*?)^```/gms)].map(([, text]) => text!))
    .filter((script) => script.includes('export default'));
  expect(scripts.length).toBeGreaterThan(1);
  const folder = await mkdtemp(join(tmpdir(), 'murmur-pages-'));
  try {
    for (const [index, script] of scripts.entries()) await writeFile(join(folder, `${index}.ts`), script);
    await writeFile(join(folder, 'wine.csv'), table);
    const module = (path: string) => JSON.stringify(join(checkout, path));
    const program = `
      const { loadScenario } = await import(${module('trainer/resolver/load.ts')});
      const { resolveScenario } = await import(${module('trainer/resolver/define-scenario.ts')});
      const { manifestOf } = await import(${module('trainer/resolver/manifest.ts')});
      for (let index = 0; index < ${scripts.length}; index++) {
        const definition = await loadScenario(index + '.ts');
        // A scenario with a command has no manifest, and loading has validated it.
        if (!definition.command) await manifestOf(resolveScenario(definition), process.cwd());
      }`;
    // Vitest replaces the module loader, so the scripts are loaded in a child process.
    const args = ['--import', fileURLToPath(import.meta.resolve('tsx')), '--input-type=module', '-e', program];
    await promisify(execFile)(process.execPath, args, { cwd: folder });
  } finally {
    await rm(folder, { recursive: true });
  }
});

/** Wraps a block that only lists scenario fields in a complete script. */
function asScript(block: string): string {
  if (block.startsWith('import ')) return block;
  const fields = block.startsWith('faults:') ? `simulation: {\n${block}},` : block;
  const required = "name: 'example', target: { value: 0.9 }, limits: { samples: 1000 }";
  return `import { defineScenario, type ScenarioDefinition } from 'murmuration';
    const fields: Partial<ScenarioDefinition> = {\n${fields}};
    export default defineScenario({ ${required}, ...fields });`;
}

test('every TypeScript example passes a strict type check against the built package', async () => {
  const examples = pages.flatMap((page) =>
    [...read(page).matchAll(/^```(?:ts|typescript)\n(.*?)^```/gms)].map(([, block], index) => ({
      file: `${page.replaceAll(/\W/g, '-')}-${index + 1}.ts`,
      script: asScript(block!),
    })),
  );
  expect(examples.map(({ file }) => file)).toContain('docs-guides-typescript-md-1.ts');
  const folder = await mkdtemp(join(tmpdir(), 'murmur-examples-'));
  try {
    await mkdir(join(folder, 'node_modules'));
    await symlink(checkout, join(folder, 'node_modules', 'murmuration'));
    for (const { file, script } of examples) await writeFile(join(folder, file), script);
    // The options that `tsc --init` writes.
    const compilerOptions = {
      module: 'nodenext',
      target: 'esnext',
      types: [],
      strict: true,
      noUncheckedIndexedAccess: true,
      exactOptionalPropertyTypes: true,
      verbatimModuleSyntax: true,
      skipLibCheck: true,
    };
    await writeFile(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
    await writeFile(join(folder, 'package.json'), JSON.stringify({ type: 'module' }));
    const tsc = join(checkout, 'node_modules', '.bin', 'tsc');
    const errors = await promisify(execFile)(tsc, ['--noEmit'], { cwd: folder }).then(
      () => '',
      (error: Error & { stdout: string }) => error.stdout || error.message,
    );
    expect(errors).toBe('');
  } finally {
    await rm(folder, { recursive: true });
  }
});
