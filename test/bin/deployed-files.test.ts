import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { Workplace } from '../end-to-end/workplace.ts';

const workplace = new Workplace();
const packages = fileURLToPath(new URL('../../node_modules', import.meta.url));
const deployed = (name: string): string => readFileSync(new URL(`../../deploy/${name}`, import.meta.url), 'utf8');

/** Returns a module that assigns the value to a type from a package, so that the compiler rejects unknown fields. */
function typed(value: unknown, type: string, file: string): string {
  const from = JSON.stringify(join(packages, file));
  return `import type { ${type} } from ${from};\nexport const value: ${type} = ${JSON.stringify(value, null, 2)};\n`;
}

/** Returns the compiler errors in these modules, one per line. */
async function mistakesIn(modules: readonly string[]): Promise<string[]> {
  const folder = workplace.path('typed');
  await mkdir(folder, { recursive: true });
  const files = modules.map((_, index) => `${index}.ts`);
  for (const [index, file] of files.entries()) await writeFile(join(folder, file), modules[index]!);
  const compilerOptions = { strict: true, noEmit: true, skipLibCheck: true, module: 'nodenext', types: [] };
  await writeFile(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions, files }));
  const args = [join(packages, 'typescript/bin/tsc'), '--pretty', 'false', '--project', folder];
  return new Promise((resolve) => {
    execFile(process.execPath, args, { cwd: folder }, (_, stdout, stderr) =>
      resolve(`${stdout}${stderr}`.split('\n').filter((line) => line !== '')),
    );
  });
}

/** The subset of the Prometheus settings that our configuration uses. */
const prometheus = `
interface Settings {
  scrape_configs: {
    job_name: string;
    scrape_interval: \`\${number}s\`;
    authorization: { credentials_file: string };
    static_configs: { targets: \`\${string}:\${number}\`[] }[];
  }[];
}
export const value: Settings = ${JSON.stringify(parse(deployed('prometheus.yaml')))};
`;

const dashboard = (value: unknown) => typed(value, 'Dashboard', '@grafana/schema/dist/types/index.d.ts');

test('the Grafana and Prometheus files contain only known fields', async () => {
  expect(await mistakesIn([dashboard(JSON.parse(deployed('grafana-dashboard.json'))), prometheus])).toEqual([]);
});

test('an unknown field is detected', async () => {
  const mistaken = { ...JSON.parse(deployed('grafana-dashboard.json')), titel: '' };
  expect(await mistakesIn([dashboard(mistaken)])).toEqual([expect.stringContaining('\'"titel"\' does not exist')]);
});
