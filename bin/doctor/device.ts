import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { bad, type Finding } from './finding.ts';

/** Trains two PyTorch peers on a device. The Python package does that, and its `murmur` names its own interpreter. */
export async function* deviceFindings(device: string): AsyncIterable<Finding> {
  const python = process.env['MURMUR_PYTHON'] || 'python3';
  const child = spawn(python, ['-m', 'murmuration._torch.doctor', device], { stdio: ['ignore', 'pipe', 'pipe'] });
  const ended = once(child, 'close').then(
    ([status]) => (status === 0 ? null : `${python} exited with status ${status}`),
    (error: Error) => error.message,
  );
  const errors = text(child.stderr);
  for await (const line of createInterface({ input: child.stdout })) if (line.startsWith('{"')) yield JSON.parse(line);
  const problem = await ended;
  if (problem === null) return;
  const hint = 'install PyTorch and the Python package of Murmuration in one environment, and run its murmur command';
  yield bad('PyTorch', (await errors).trim().split('\n').at(-1) || problem, hint);
}
