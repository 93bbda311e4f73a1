import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect } from 'vitest';

const exec = promisify(execFile);
const modules = fileURLToPath(new URL('../../node_modules', import.meta.url));

const program = `
import { writeFileSync } from 'node:fs';
import { loadModel, MurmurError, run, type ScenarioDefinition } from 'murmuration';
import { simulate } from 'murmuration/swarm';

const rows = Array.from({ length: 400 }, (_, row) => (row % 2 ? [row % 7, 0, 'low'] : [20 + (row % 7), 1, 'high']));
writeFileSync('levels.csv', ['x,flag,level', ...rows].join('\\n'));
const scenario: ScenarioDefinition = {
  name: 'levels',
  peers: 2,
  processes: 1,
  data: { kind: 'table', path: 'levels.csv', target: 'level' },
  target: { value: 0.99 },
  limits: { samples: 20_000 },
};
const types = new Set<string>();
const summary = await run(scenario, { onEvent: (event) => types.add(event.type), signal: AbortSignal.timeout(600_000) });
const model = await loadModel(summary.peers[0].file);
const { predictions } = await model.predict([{ x: 2, flag: 0 }, { x: 23, flag: 1 }]);
const code = await model.generate('prompt').catch((error: unknown) => error instanceof MurmurError && error.code);
console.log(summary.converged, types.has('finished'), predictions.map((each) => each.class).join(), code, typeof simulate);
`;

/** Compiles a program that uses the API with `tsc --strict`, and runs it in a folder where the package is installed. */
export async function expectApiToWork(cwd: string): Promise<void> {
  await writeFile(join(cwd, 'program.mts'), program);
  const types = ['--types', 'node', '--typeRoots', join(modules, '@types')];
  // Like the configuration of `tsc --init`, this does not check the dependencies' own declaration files.
  const flags = ['--strict', '--skipLibCheck', '--module', 'nodenext', '--target', 'es2025', ...types];
  const compiled = await exec(join(modules, '.bin/tsc'), [...flags, 'program.mts'], { cwd }).catch((error) => error);
  expect(compiled.stdout).toBe('');
  const { stdout, stderr } = await exec(process.execPath, ['program.mjs'], {
    cwd,
    timeout: 660_000,
    killSignal: 'SIGKILL',
  });
  expect({ stdout, stderr }).toEqual({ stdout: 'true true low,high FILE_INVALID function\n', stderr: '' });
}
