import { cpSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Workplace } from '../end-to-end/workplace.ts';
import { CHECKOUT } from '../support/checkout.ts';
import { describeOnHosts } from '../support/hosts.ts';
import { COMMANDS, drawLaunch, FAULT_KINDS } from './draw-launch.ts';
import { runFaultyLaunch } from './faulty-launch.ts';

const workplace = new Workplace();

/** Returns the command of a build in which one function returns a constant. */
function plant(name: string, result: string): string {
  const chunks = workplace.path(`${name}/dist/shared`);
  cpSync(join(CHECKOUT, 'dist'), workplace.path(`${name}/dist`), {
    recursive: true,
    filter: (path) => !path.endsWith('.d.ts'),
  });
  for (const file of ['package.json', 'node_modules'])
    symlinkSync(join(CHECKOUT, file), workplace.path(`${name}/${file}`));
  const head = new RegExp(`function ${name}\\([^)]*\\)\\s*{`);
  const chunk = readdirSync(chunks).find((file) => head.test(readFileSync(join(chunks, file), 'utf8')))!;
  writeFileSync(join(chunks, chunk), readFileSync(join(chunks, chunk), 'utf8').replace(head, `$&return ${result};`));
  return workplace.path(`${name}/dist/bin/murmur.js`);
}

test('200 seeds draw every fault before every command', () => {
  const drawn = Array.from({ length: 200 }, (_, seed) => drawLaunch(seed + 1));
  const pairs = drawn.flatMap(({ faults, commands }) => faults.map(({ kind }) => `${kind} ${commands[0]}`));
  expect(new Set(pairs).size).toBe((FAULT_KINDS.length + 1) * COMMANDS.length);
});

describeOnHosts("the launcher's campaign", () => {
  // In seeds 1 and 2, a host dies, as in the next two tests.
  test.concurrent.for([3, 4])('keeps its invariants with seed %i', async (seed, { expect }) => {
    const { violations, trace } = await runFaultyLaunch(drawLaunch(seed));
    expect(violations, trace.join('\n')).toEqual([]);
  });

  test.concurrent.for([
    ['replaces a dead host while the run goes on', ['resume'], /c replaces b/],
    ['resumes without a dead host', ['stop', 'resume'], /\[1\] on c has no checkpoint/],
  ] as const)('%s', async ([, commands, notice], { expect }) => {
    const death = { kind: 'host dies', moment: 'training', delayMs: 500, hosts: ['b'], durationMs: 0 } as const;
    const drawn = { workload: 'script', detaches: false, faults: [death], laterHosts: ['c', 'a'], commands } as const;
    const { violations, trace, hasFigures } = await runFaultyLaunch({ ...drawn, trainsUntil: notice });
    expect({ violations, hasFigures }, trace.join('\n')).toEqual({ violations: [], hasFigures: true });
    expect(trace.join('\n')).toMatch(notice);
  });

  test.concurrent('finds a launcher that deletes the files which it has not fetched', async ({ expect }) => {
    const drawn = {
      workload: 'script',
      detaches: false,
      faults: [{ kind: 'launcher killed', moment: 'training', delayMs: 0, hosts: [], durationMs: 0 }],
      commands: ['attach'],
    } as const;
    // It then knows only the files that the agent has listed, which are those in the working copy.
    const { violations } = await runFaultyLaunch(drawn, plant('resultsAmong', '[]'));
    expect(violations).toContainEqual(expect.stringMatching(/^saved file lost: \.\.\/above/));
  });

  test.concurrent('finds a launcher that forgets the launches before a resume', async ({ expect }) => {
    const drawn = {
      workload: 'script',
      detaches: false,
      faults: [{ kind: 'launcher interrupted', moment: 'training', delayMs: 1000, hosts: [], durationMs: 0 }],
      commands: ['stop', 'resume'],
    } as const;
    const { violations } = await runFaultyLaunch(drawn, plant('inheritEvents', 'undefined'));
    expect(violations).toContainEqual(expect.stringMatching(/^false figure/));
  });
});
