/** @module-tag slow */
import { readdir } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { Workplace } from '../end-to-end/workplace.ts';

const workplace = new Workplace();
/** ESC, BEL, DEL, the one-byte CSI and a right-to-left override. */
const CONTROLS = '\x1b[31m\x07\x7f\x9b\u202e';
const CLASSES = [`red${CONTROLS}`, 'two\nFORGED'];
const FILE = `t${CONTROLS}.csv`;

async function safeOutput(...args: string[]): Promise<string> {
  const { stdout, stderr } = await workplace.run(...args);
  expect(stdout + stderr, args[0]).not.toMatch(/(?!\n)[\p{Cc}\u202e]|^FORGED/mu);
  return stdout || stderr;
}

test('no command prints the control characters of column, class and file names', async () => {
  const rows = Array.from({ length: 200 }, (_, at) => `${(at % 2) + ((at * 7) % 13) / 20},1,"${CLASSES[at % 2]}"`);
  await workplace.write(FILE, [`x${CONTROLS},constant${CONTROLS},y${CONTROLS}`, ...rows].join('\n'));
  const data = { kind: 'table', path: FILE };
  const scenario = { name: 'names', peers: 1, data, target: { value: 0.9 }, limits: { samples: 2_000 } };
  await workplace.write('names.mjs', `export default ${JSON.stringify(scenario)};`);

  expect(await safeOutput('data', FILE)).toContain('red\\u001b[31m\\u0007\\u007f\\u009b\\u202e');
  expect(JSON.parse(await safeOutput('data', FILE, '--json')).classes[0].name).toBe(CLASSES[0]);
  await safeOutput('run', 'names.mjs', '--mode', 'simulated');
  await safeOutput('plan', 'names.mjs');
  const events = await safeOutput('peer', '--run', 'manifest.json', '--listen', '/ip4/127.0.0.1/tcp/0', '--json');
  await workplace.write('events.jsonl', events);
  const [run] = await readdir(workplace.path('runs'));
  await safeOutput('report', 'events.jsonl', '--run', 'manifest.json', '--out', `out${CONTROLS}\nFORGED`);
  const model = `runs/${run}/replicas/0.mur`;

  const lines = (await safeOutput('predict', model, FILE)).split('\n');
  expect(lines.filter((line) => /^\d+ {2}/.test(line))).toHaveLength(rows.length);
  expect(lines[1]).toContain('two\\nFORGED');
  expect(JSON.parse(await safeOutput('predict', model, FILE, '--json')).predictions[0].right).toBe(CLASSES[0]);
  expect(await safeOutput('evaluate', model, '--data', FILE)).toContain('on 200 samples');
  expect(await safeOutput('inspect', `missing${FILE}\nFORGED`)).toContain('missingt\\u001b');
});
